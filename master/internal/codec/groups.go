package codec

// The groups of replicated keys on the wire and in the registry.

import (
	"cmp"
	"slices"

	"yr/master/masterpb"
	"yr/pkg/yr"
)

// encodeGroups adds all groups to a map's message, if they have changed since its base.
func encodeGroups(p *masterpb.SlotsResponse, groups yr.KeyGroups) {
	p.GroupsVersion = groups.Version
	if groups.Version <= p.GetBase() {
		return
	}
	for group, use := range groups.Uses {
		p.Groups = append(p.Groups, &masterpb.KeyGroup{
			Tenant: string(group.Tenant), Name: group.Name, Since: use.Since, Until: use.Until,
		})
	}
}

// decodeGroups is the inverse of encodeGroups. m has the groups of the base.
func decodeGroups(m *yr.SlotMap, p *masterpb.SlotsResponse) {
	if p.GetGroupsVersion() == m.Groups.Version {
		return
	}
	m.Groups = yr.KeyGroups{Version: p.GetGroupsVersion(), Uses: map[yr.KeyGroup]yr.KeyGroupUse{}}
	for _, g := range p.GetGroups() {
		group := yr.KeyGroup{Tenant: yr.Tenant(g.GetTenant()), Name: g.GetName()}
		m.Groups.Uses[group] = yr.KeyGroupUse{Since: g.GetSince(), Until: g.GetUntil()}
	}
}

// KeyGroupChange decodes a node's request.
func KeyGroupChange(p *masterpb.KeyGroupChange) (yr.KeyGroupChange, error) {
	isTooLong := func(name string) bool { return len(name) > yr.MaxKeyGroupName }
	if len(p.GetTenant()) > maxWord || len(p.GetNames()) > yr.MaxKeyGroups || slices.ContainsFunc(p.GetNames(), isTooLong) {
		return yr.KeyGroupChange{}, malformed("the groups of keys of tenant %.40q are too many or too long", p.GetTenant())
	}
	tenant := cmp.Or(yr.Tenant(p.GetTenant()), yr.DefaultTenant)
	return yr.KeyGroupChange{Tenant: tenant, Names: p.GetNames(), AcceptLoss: p.GetAcceptLoss()}, nil
}
