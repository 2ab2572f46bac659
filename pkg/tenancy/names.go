// Package tenancy lets several tenants use one name for things that are stored under cluster-wide names.
//
// The first tenant that claims a name stores its data under that name, and every other tenant under NAME@TENANT. Data
// and clients that know nothing of claims therefore keep working. A claim is permanent, so nodes can cache it.
package tenancy

import (
	"context"
	"sync"

	"yr/pkg/durable"
	"yr/pkg/yr"
)

const claimsPrefix = "access/names/" // KIND/NAME: the tenant

// Use says whose data exists under a name.
type Use int

// The uses of a name, as one tenant sees them.
const (
	Unused Use = iota
	Own
	Foreign
)

// Names holds the claims on one kind of name. It is safe for concurrent use.
type Names struct {
	records durable.Store
	kind    string
	owners  sync.Map // stored name: yr.Tenant
}

// New returns the names of a kind, such as "project". The kind is part of the stored keys.
func New(records durable.Store, kind string) *Names { return &Names{records: records, kind: kind} }

// Qualified returns the stored name for a tenant that was not the first to use a name.
func Qualified(tenant yr.Tenant, name string) string { return name + "@" + string(tenant) }

// Resolve returns the qualified name if the tenant has claimed that, and the name itself otherwise.
func (n *Names) Resolve(ctx context.Context, tenant yr.Tenant, name string) (string, error) {
	if n.isCached(tenant, name) {
		return name, nil
	}
	qualified := Qualified(tenant, name)
	if owner, err := n.Owner(ctx, qualified); owner != tenant {
		return name, err
	}
	return qualified, nil
}

// Claim returns the name under which a tenant stores something, and reserves it. useOf finds data that was stored
// without a claim.
func (n *Names) Claim(ctx context.Context, tenant yr.Tenant, name string, useOf func(stored string) (Use, error)) (string, error) {
	if stored, err := n.Resolve(ctx, tenant, name); err != nil || n.isCached(tenant, stored) {
		return stored, err
	}
	for _, stored := range []string{name, Qualified(tenant, name)} {
		use, err := useOf(stored)
		if err != nil {
			return "", err
		}
		if use == Foreign {
			continue
		}
		if _, _, err := durable.CompareAndSet(ctx, n.records, n.key(stored), 0, []byte(tenant)); err != nil {
			return "", yr.Wrap("claim the name of a "+n.kind, yr.Communication, err)
		}
		if owner, err := n.Owner(ctx, stored); err != nil || owner == tenant || use == Own {
			return stored, err
		}
	}
	return "", yr.E(n.kind+" "+name, yr.KeyExists, "other tenants use both this name and %s; choose another name", Qualified(tenant, name))
}

func (n *Names) key(stored string) string { return claimsPrefix + n.kind + "/" + stored }

func (n *Names) isCached(tenant yr.Tenant, stored string) bool {
	owner, _ := n.owners.Load(stored)
	return owner == tenant
}

// Owner returns the tenant that has claimed a stored name, or "".
func (n *Names) Owner(ctx context.Context, stored string) (yr.Tenant, error) {
	if owner, ok := n.owners.Load(stored); ok {
		return owner.(yr.Tenant), nil
	}
	r, found, err := n.records.Get(ctx, n.key(stored))
	if err != nil || !found {
		return "", yr.Wrap("look up the name of a "+n.kind, yr.Communication, err)
	}
	n.owners.Store(stored, yr.Tenant(r.Value))
	return yr.Tenant(r.Value), nil
}

// Claimed returns the stored names with a prefix that a tenant has claimed.
func (n *Names) Claimed(ctx context.Context, tenant yr.Tenant, prefix string) (names []string, _ error) {
	for r, err := range durable.All(ctx, n.records, n.key(prefix)) {
		if err != nil {
			return nil, yr.Wrap("list the names of a "+n.kind, yr.Communication, err)
		}
		if yr.Tenant(r.Value) == tenant {
			names = append(names, r.Key[len(n.key("")):])
		}
	}
	return names, nil
}
