package values

import (
	"yr/agent/keys"
	"yr/pkg/yr"
)

// Loaded is a value that was read from the second level: small bytes, or a place in shared
// memory.
type Loaded struct {
	Value         []byte
	Place         yr.Place
	Size, Version uint64
}

// reloadKey identifies a value that is being loaded from the second level.
type reloadKey struct {
	key     string
	version uint64
}

// reload loads a value from the second level back into memory. then is called in a later critical section, once the key is readable or the
// load has failed. Concurrent callers share one load, and so one copy.
func (n *Node[W]) reload(tenant yr.Tenant, key []byte, version uint64, then func(error)) {
	full := FullName(nil, tenant, key)
	key = full[len(full)-len(key):]
	which := reloadKey{string(full), version}
	n.reloads[which] = append(n.reloads[which], then)
	if len(n.reloads[which]) > 1 {
		return
	}
	end := func(err error) {
		waiting := n.reloads[which]
		delete(n.reloads, which)
		for _, then := range waiting {
			then(err)
		}
	}
	n.host.Load(full, version, func(l Loaded, err error) {
		value := keys.Binding{Value: l.Value, Size: l.Size}
		if err == nil && l.Place.Length > 0 {
			value.Object, err = n.Objects().Create(tenant, key, l.Place, nil)
		}
		if err != nil {
			end(err)
			return
		}
		n.stats.Reloaded++
		n.Restore(tenant, key, l.Version, &value, func() { end(nil) })
	})
}
