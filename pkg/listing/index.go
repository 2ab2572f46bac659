// Package listing keeps values in the order of their list, once for each filter that selects them. A page and the total
// of a filtered list then cost nothing for the values outside the page.
package listing

import "slices"

// Index has a sorted slice of values for each filter. V should be a pointer, because a change moves the later values.
// It has no lock.
type Index[F comparable, V any] struct {
	compare func(a, b V) int
	filters func(V) []F
	lists   map[F][]V
}

// New returns an empty index. compare must tell any two values apart, and filters returns the filters that select a
// value. Their results must not change while the value is in the index.
func New[F comparable, V any](compare func(a, b V) int, filters func(V) []F) *Index[F, V] {
	return &Index[F, V]{compare: compare, filters: filters, lists: map[F][]V{}}
}

// Add inserts a value. It is fastest for a value that comes last.
func (x *Index[F, V]) Add(v V) {
	for _, f := range x.filters(v) {
		list := x.lists[f]
		at, found := len(list), false
		if at > 0 && x.compare(list[at-1], v) >= 0 {
			at, found = slices.BinarySearchFunc(list, v, x.compare)
		}
		if !found {
			x.lists[f] = slices.Insert(list, at, v)
		}
	}
}

// Remove takes a value out, if it is there.
func (x *Index[F, V]) Remove(v V) {
	for _, f := range x.filters(v) {
		list := x.lists[f]
		switch at, found := slices.BinarySearchFunc(list, v, x.compare); {
		case !found:
		case len(list) == 1:
			delete(x.lists, f)
		default:
			x.lists[f] = slices.Delete(list, at, at+1)
		}
	}
}

// Select returns the values of a filter in their order. The slice is read-only, and valid until the next change.
func (x *Index[F, V]) Select(f F) []V { return x.lists[f] }
