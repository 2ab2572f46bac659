package slots

// The leader's changes to the groups of replicated keys (see yr.KeyGroups).

import (
	"maps"
	"slices"

	"yr/pkg/yr"
)

// maxNamedGroups keeps the stored map small. Beyond it, each tenant gets only the group yr.OtherKeys.
const maxNamedGroups = 4096

// ChangeGroups applies requests to a map that is being made, and reports whether they have changed it.
func ChangeGroups(m *yr.SlotMap, changes []yr.KeyGroupChange) bool {
	if len(changes) == 0 {
		return false
	}
	uses := groupUses{}
	maps.Copy(uses, m.Groups.Uses)
	for _, c := range changes {
		if c.AcceptLoss {
			uses.acceptLoss(m, c.Tenant)
		}
	}
	for _, c := range changes {
		for _, name := range c.Names {
			uses.record(m, yr.KeyGroup{Tenant: c.Tenant, Name: name})
		}
	}
	if maps.Equal(uses, m.Groups.Uses) {
		return false
	}
	m.Groups = yr.KeyGroups{Version: m.Version, Uses: uses}
	return true
}

type groupUses map[yr.KeyGroup]yr.KeyGroupUse

// acceptLoss also forgets the groups of which no key can be left, so that later losses do not concern their names.
func (u groupUses) acceptLoss(m *yr.SlotMap, tenant yr.Tenant) {
	oldestBirth := slices.Min(m.Born[:])
	for group, use := range u {
		switch {
		case group.Tenant != tenant && group.Tenant != tenant.Hidden():
		case use.Until < oldestBirth:
			delete(u, group)
		default:
			u[group] = yr.KeyGroupUse{Since: m.Version, Until: use.Until}
		}
	}
}

func (u groupUses) record(m *yr.SlotMap, group yr.KeyGroup) {
	if _, known := u[group]; !known && !u.takesName(group.Tenant) {
		group.Name = yr.OtherKeys
	}
	use, known := u[group]
	if !known {
		use.Since = m.Version
	}
	use.Until = m.LastBirth()
	u[group] = use
}

// takesName reports whether a tenant may have another named group. It may not while it has yr.OtherKeys, whose losses
// the new group would hide.
func (u groupUses) takesName(tenant yr.Tenant) bool {
	count := 0
	for group := range u {
		if group.Tenant == tenant {
			count++
		}
	}
	_, hasOthers := u[yr.KeyGroup{Tenant: tenant, Name: yr.OtherKeys}]
	return !hasOthers && count < yr.MaxKeyGroups && len(u) < maxNamedGroups
}
