package values

// Giving large values to a node that has more free memory. Package balance decides when, and to which node.

import (
	"bytes"

	"yr/agent/keys"
	"yr/pkg/yr"
	"yr/store"
)

// Coldest lists up to limit values in memory that nobody reads, least recently used first, without their versions.
// They have all the given hints.
func (o *Objects[W]) Coldest(limit int, hints Hints) (list []yr.LargeValue) {
	for name := range o.host.Coldest(limit) {
		r, isValue := o.locationOf(name)
		tenant, _ := cutName(r.Extra)
		if isValue && Hints(r.Flags)&hints == hints && name.References() == 1 && len(name.Contains) == 0 && !tenant.IsHidden() {
			list = append(list, yr.LargeValue{Key: bytes.Clone(r.Extra), Object: name.ID, Size: name.Size()})
		}
	}
	return list
}

// Confirm asks a key's primary for the version of a value, and whether the value is worth moving. It is not if it is
// outdated, in the second level or on two nodes, or if eviction may delete it and evictable is false.
func (n *Node[W]) Confirm(v *yr.LargeValue, evictable bool, done func(worthMoving bool)) {
	tenant, key := cutName(v.Key)
	n.Stat(tenant, key, func(s *keys.Stat, err error) {
		if err != nil || s.Object != v.Object || !s.NeedsCopy || s.TwoHolders {
			done(false)
			return
		}
		v.Version, v.Pinned = s.Version, s.Mode.IsPinned()
		done(evictable || s.Mode != yr.MemoryEvict && s.Mode != yr.WriteBackEvict)
	})
}

// Take copies another node's value, and rebinds its key to the copy unless the key has changed.
func (n *Node[W]) Take(v *yr.LargeValue, done func(error)) {
	n.Objects().host.Copy(store.Payer{Tenant: keys.TenantOf(v.Key)}, v.Object, func(place yr.Place, err error) {
		if err == nil {
			s := &keys.Stray{Key: v.Key, Object: v.Object, Size: place.Length, Version: v.Version, Pinned: v.Pinned}
			err = n.moveTo(s, place, func() { done(nil) })
		}
		if err != nil {
			done(err)
		}
	})
}
