package yr

// Nobody knows the names of the keys in a lost slot. The slot map therefore records which groups of names have
// replicated keys, and a missing key of such a group counts as lost if its slot has begun anew since.

import (
	"bytes"
	"cmp"
	"strings"
)

const (
	// MaxKeyGroups is how many groups of one tenant are recorded by name. All its other keys form the group OtherKeys.
	MaxKeyGroups = 64
	// MaxKeyGroupName is how many bytes of a key are searched for the end of its group's name.
	MaxKeyGroupName = 64
	// OtherKeys is the name of that group. No key contains it.
	OtherKeys = "$"
)

// KeyGroup stands for the keys of a tenant that have the same KeyGroupName.
type KeyGroup struct {
	Tenant Tenant // never empty
	Name   string
}

// KeyGroupUse says when a group has had replicated keys, in versions of the slot map.
type KeyGroupUse struct {
	Since uint64 // the first write, or the last acceptance of losses. Only later losses count
	Until uint64 // a slot that was born later has no replicated keys of the group
}

// KeyGroups are the groups with replicated keys. Like its slot map, a value is never changed.
type KeyGroups struct {
	Version uint64 // of the map in which they last changed
	Uses    map[KeyGroup]KeyGroupUse
}

// KeyGroupChange is a node's request to the leader.
type KeyGroupChange struct {
	Tenant     Tenant
	Names      []string // the groups in which replicated keys are about to be written
	AcceptLoss bool     // the tenant's losses until now are accepted, also in its hidden namespace
}

// KeyGroupName returns the start of a key, up to and including its first ':' or '/'. It is empty if there is none.
func KeyGroupName(key []byte) []byte {
	return key[:bytes.IndexAny(key[:min(len(key), MaxKeyGroupName)], ":/")+1]
}

// Find returns the entry that covers a key.
//
// hot: every replicated key that is written.
func (g *KeyGroups) Find(tenant Tenant, key []byte) (use KeyGroupUse, ok bool) {
	tenant = cmp.Or(tenant, DefaultTenant)
	if use, ok = g.Uses[KeyGroup{tenant, string(KeyGroupName(key))}]; !ok {
		use, ok = g.Uses[KeyGroup{tenant, OtherKeys}]
	}
	return use, ok
}

// HasPrefix reports whether a key of the group can begin with a prefix.
func (g KeyGroup) HasPrefix(prefix []byte) bool {
	return g.Name == OtherKeys || g.Name == string(KeyGroupName(prefix)) || strings.HasPrefix(g.Name, string(prefix))
}

// LostGroups returns the groups, in no order, that may have lost keys with a slot and have not accepted that.
func (m *SlotMap) LostGroups() (lost []KeyGroup) {
	if m == nil || len(m.Groups.Uses) == 0 {
		return nil
	}
	birth := m.LastBirth()
	for group, use := range m.Groups.Uses {
		if use.Since < birth {
			lost = append(lost, group)
		}
	}
	return lost
}
