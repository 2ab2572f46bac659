package actors

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"yr/pkg/durable"
	"yr/pkg/tenancy"
	"yr/pkg/yr"
)

// Translates the names that a tenant gives its classes and topics to stored names (see package tenancy).

// Tenant returns the tenant in a registered type's Code. Types without code belong to the default tenant.
func (t *Type) Tenant() yr.Tenant { return cmp.Or(t.tenant, yr.DefaultTenant) }

// systemNames is the kind under which the names of systems are claimed.
const systemNames = "class"

// Tenants returns the tenant that has claimed each system. An unclaimed system belongs to the default tenant.
func Tenants(ctx context.Context, records durable.Store, systems []string) (map[string]yr.Tenant, error) {
	names, tenants := tenancy.New(records, systemNames), map[string]yr.Tenant{}
	for _, system := range systems {
		owner, err := names.Owner(ctx, system)
		if err != nil {
			return nil, err
		}
		tenants[system] = cmp.Or(owner, yr.DefaultTenant)
	}
	return tenants, nil
}

// Namespace is the names of systems, or those of topics.
type Namespace struct {
	*tenancy.Names
	users func(stored string) []yr.Tenant // in the cached catalog
}

func (a *Actors) initNamespaces() {
	a.Systems = Namespace{tenancy.New(a.opt.Records, systemNames), func(name string) []yr.Tenant { return a.catalog.Load().systemTenants[name] }}
	a.Topics = Namespace{tenancy.New(a.opt.Records, "topic"), func(name string) []yr.Tenant { return a.catalog.Load().topicTenants[name] }}
}

// UseOf says whose registered types have a stored name, according to the cached catalog.
func (n Namespace) UseOf(tenant yr.Tenant, stored string) tenancy.Use {
	switch users := n.users(stored); {
	case len(users) == 0:
		return tenancy.Unused
	case slices.Contains(users, tenant):
		return tenancy.Own
	}
	return tenancy.Foreign
}

// Stored translates a tenant's name. Only the default tenant reaches the names of others. Without a tenant, the name is a stored one.
//
// hot: once per request and effect.
func (n Namespace) Stored(ctx context.Context, tenant yr.Tenant, name string) (string, error) {
	switch use := n.UseOf(tenant, name); {
	case use == tenancy.Own, tenant == "", name == "", len(name) > MaxName:
		return name, nil
	case use == tenancy.Foreign && tenant != yr.DefaultTenant:
		return tenancy.Qualified(tenant, name), nil
	}
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	return n.Resolve(ctx, tenant, name)
}

const lookupTimeout = 10 * time.Second

// translateEffects addresses the messages of a class's action within the class's tenant.
func (a *Actors) translateEffects(t *Type, effects []Message) (err error) {
	for i := 0; t.Code != nil && err == nil && i < len(effects); i++ {
		if m := &effects[i]; m.published() {
			m.Topic, err = a.Topics.Stored(a.running, t.Tenant(), m.Topic)
		} else {
			m.To.System, err = a.Systems.Stored(a.running, t.Tenant(), m.To.System)
		}
	}
	return err
}

// Registered returns all current types. The caller must not modify them.
func (a *Actors) Registered() ([]*Type, error) {
	c, err := a.refresh()
	if err != nil {
		return nil, err
	}
	return slices.Collect(maps.Values(c.types)), nil
}
