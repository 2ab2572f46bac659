// Package tenancy lets several tenants use one name for things that are stored under cluster-wide names.
//
// The first tenant that claims a name stores its data under that name, and every other tenant under NAME@TENANT. Data
// and clients that know nothing of claims therefore keep working. A claim ends only after its name was unused for hours,
// so nodes can cache it for a short time.
package tenancy

import (
	"context"
	"sync"
	"time"

	"yr/pkg/durable"
	"yr/pkg/orphans"
	"yr/pkg/yr"
)

const claimsPrefix = "access/names/" // KIND/NAME: the tenant

// cacheTime must be far below orphans.Interval.
const cacheTime = time.Minute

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
	unused  orphans.Collector

	mu    sync.Mutex
	cache map[string]claim // by stored name
}

type claim struct {
	owner   yr.Tenant
	renewed bool // this node has written it, so it is not about to be released
}

// New returns the names of a kind, such as "project". The kind is part of the stored keys.
func New(records durable.Store, kind string) *Names {
	n := &Names{records: records, kind: kind}
	n.unused = orphans.Collector{Records: records, Prefix: n.key("")}
	return n
}

// Qualified returns the stored name for a tenant that was not the first to use a name.
func Qualified(tenant yr.Tenant, name string) string { return name + "@" + string(tenant) }

// Resolve returns the qualified name if the tenant has claimed that, and the name itself otherwise.
func (n *Names) Resolve(ctx context.Context, tenant yr.Tenant, name string) (string, error) {
	if n.cached(name).owner == tenant && tenant != "" {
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
	known, err := n.Resolve(ctx, tenant, name)
	if err != nil || n.cached(known) == (claim{tenant, true}) {
		return known, err
	}
	if owner, err := n.renew(ctx, tenant, known, false); err != nil || owner == tenant {
		return known, err
	}
	for _, stored := range []string{name, Qualified(tenant, name)} {
		use, err := useOf(stored)
		if err != nil {
			return "", err
		}
		if use == Foreign {
			continue
		}
		if owner, err := n.renew(ctx, tenant, stored, true); err != nil || owner == tenant || use == Own {
			return stored, err
		}
	}
	return "", yr.E(n.kind+" "+name, yr.KeyExists, "other tenants use both this name and %s; choose another name", Qualified(tenant, name))
}

func (n *Names) key(stored string) string { return claimsPrefix + n.kind + "/" + stored }

// renew writes a tenant's claim again, or with create also for the first time. It returns the name's owner, or "".
func (n *Names) renew(ctx context.Context, tenant yr.Tenant, stored string, create bool) (yr.Tenant, error) {
	op := "claim the name of a " + n.kind
	for {
		r, found, err := n.records.Get(ctx, n.key(stored))
		owner := yr.Tenant(r.Value)
		mayWrite := owner == tenant || create && !found
		if err != nil || !mayWrite {
			n.remember(stored, claim{owner: owner})
			return owner, yr.Wrap(op, yr.Communication, err)
		}
		_, written, err := durable.CompareAndSet(ctx, n.records, n.key(stored), r.Revision, []byte(tenant))
		if err != nil {
			return "", yr.Wrap(op, yr.Communication, err)
		}
		if written {
			n.remember(stored, claim{tenant, true})
		}
		if n.cached(stored) == (claim{tenant, true}) { // also by a concurrent call
			return tenant, nil
		}
	}
}

// ReleaseUnused is one pass of package orphans over the claims. Calls must not overlap.
func (n *Names) ReleaseUnused(ctx context.Context, inUse orphans.InUse) error {
	return n.unused.Pass(ctx, inUse)
}

func (n *Names) cached(stored string) claim {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.cache[stored]
}

func (n *Names) remember(stored string, c claim) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.cache == nil {
		n.cache = map[string]claim{}
		time.AfterFunc(cacheTime, func() {
			n.mu.Lock()
			defer n.mu.Unlock()
			n.cache = nil
		})
	}
	n.cache[stored] = c
}

// Owner returns the tenant that has claimed a stored name, or "".
func (n *Names) Owner(ctx context.Context, stored string) (yr.Tenant, error) {
	if owner := n.cached(stored).owner; owner != "" {
		return owner, nil
	}
	r, found, err := n.records.Get(ctx, n.key(stored))
	if err != nil || !found {
		return "", yr.Wrap("look up the name of a "+n.kind, yr.Communication, err)
	}
	n.remember(stored, claim{owner: yr.Tenant(r.Value)})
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
