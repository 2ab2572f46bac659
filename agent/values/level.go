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

// reloading names a value that is being read from the second level.
type reloading struct {
	key     string
	version uint64
}

// reload brings a value from the second level back to memory, for everybody to read. then
// is called in a later turn, when the key can be read again or with the reason why not.
// All who ask meanwhile share one reading, and so one copy in memory.
func (n *Node[W]) reload(tenant yr.Tenant, key []byte, version uint64, then func(error)) {
	full := FullName(nil, tenant, key)
	key = full[len(full)-len(key):]
	which := reloading{string(full), version}
	if n.reloads[which] = append(n.reloads[which], then); len(n.reloads[which]) > 1 {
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
			value.Object, err = n.Objects().Keep(tenant, key, l.Place, nil)
		}
		if err != nil {
			end(err)
			return
		}
		n.stats.Reloaded++
		n.Restore(tenant, key, l.Version, &value, func() { end(nil) })
	})
}
