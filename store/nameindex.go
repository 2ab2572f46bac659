package store

// Finding a name by its ID.

import (
	"iter"

	"yr/pkg/idmap"
	"yr/pkg/yr"
)

// nameIndex is ready to use when zero. The IDs of a session are consecutive, and share the pages of an idmap. The ID
// of a key's value has the key's slot above the low 32 bits of its number, so it would take a page for itself.
type nameIndex[W any] struct {
	consecutive idmap.Map[Name[W]]
	scattered   map[yr.ID]*Name[W]
}

// isScattered looks at the three hexadecimal digits before the last eight.
func isScattered(id *yr.ID) bool { return string(id[yr.IDLen-11:yr.IDLen-8]) != "000" }

func (x *nameIndex[W]) Len() int { return x.consecutive.Len() + len(x.scattered) }

func (x *nameIndex[W]) Get(id yr.ID) *Name[W] {
	if isScattered(&id) {
		return x.scattered[id]
	}
	return x.consecutive.Get(id)
}

func (x *nameIndex[W]) Set(id yr.ID, n *Name[W]) {
	switch {
	case !isScattered(&id):
		x.consecutive.Set(id, n)
	case x.scattered == nil:
		x.scattered = map[yr.ID]*Name[W]{id: n}
	default:
		x.scattered[id] = n
	}
}

func (x *nameIndex[W]) Delete(id yr.ID) {
	if isScattered(&id) {
		delete(x.scattered, id)
	} else {
		x.consecutive.Delete(id)
	}
}

func (x *nameIndex[W]) Values() iter.Seq[*Name[W]] {
	return func(yield func(*Name[W]) bool) {
		for n := range x.consecutive.Values() {
			if !yield(n) {
				return
			}
		}
		for _, n := range x.scattered {
			if !yield(n) {
				return
			}
		}
	}
}
