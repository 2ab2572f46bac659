package actors

import (
	"cmp"
	"context"
	"slices"

	"yr/gateway/httpapi"
	"yr/pkg/durable"
	"yr/pkg/tenancy"
	"yr/pkg/yr"
	"yr/workloads/actors"
)

// The names here are stored names. A system belongs to the tenant that registered its class; those of
// Spawn's SDKs belong to the default tenant. States outlive a registration, so the owner is noted when it ends.

// FormerOwners is followed by a system. The value is its tenant when it was unregistered.
const FormerOwners = "access/actors/"

type owners struct {
	actors  *actors.Actors
	records durable.Store
}

// ofSystem returns the tenant that owns a system, or "" if the name is unused.
func (o *owners) ofSystem(ctx context.Context, system string) (yr.Tenant, error) {
	types, err := o.actors.Registered()
	if err != nil {
		return "", err
	}
	if at := slices.IndexFunc(types, func(t *actors.Type) bool { return t.System == system }); at >= 0 {
		return types[at].Tenant(), nil
	}
	stored, _, err := o.actors.List(system, "", 1)
	if err != nil || len(stored) == 0 {
		return "", err
	}
	former, _, err := o.records.Get(ctx, FormerOwners+system)
	return cmp.Or(yr.Tenant(former.Value), yr.DefaultTenant), yr.Wrap("actors", yr.Communication, err)
}

// check rejects a tenant's token that names another tenant's system. It also rejects an unused system, because a
// message to it would be delivered to whichever tenant registers it later.
func (o *owners) check(ctx context.Context, system string) error {
	own := httpapi.CallerTenant(ctx)
	if own == "" {
		return nil
	}
	if o.actors.Systems.UseOf(own, system) == tenancy.Own {
		return nil
	}
	switch owner, err := o.ofSystem(ctx, system); {
	case err != nil, owner == own:
		return err
	case owner == "":
		return yr.E("actors", yr.InstanceNotFound, "tenant %s has no system %.40q; see `yr actors types`", own, system)
	}
	return httpapi.WrongTenant(own, "system", system)
}

// claim gives a type the stored names of its system and topics.
func (o *owners) claim(ctx context.Context, tenant yr.Tenant, t *actors.Type) (err error) {
	t.System, err = o.actors.Systems.Claim(ctx, tenant, t.System, func(stored string) (tenancy.Use, error) {
		switch owner, err := o.ofSystem(ctx, stored); owner {
		case "":
			return tenancy.Unused, err
		case tenant:
			return tenancy.Own, err
		default:
			return tenancy.Foreign, err
		}
	})
	if err != nil {
		return err
	}
	topics := map[string][]string{}
	for topic, actions := range t.Topics {
		topic, err = o.actors.Topics.Claim(ctx, tenant, topic, func(stored string) (tenancy.Use, error) { return o.actors.Topics.UseOf(tenant, stored), nil })
		if err != nil {
			return err
		}
		topics[topic] = actions
	}
	t.Name, t.Topics = t.System, topics
	return nil
}

// checkTopic rejects a tenant's token that names a topic to which actors of another tenant subscribe.
func (o *owners) checkTopic(ctx context.Context, topic string) error {
	own := httpapi.CallerTenant(ctx)
	if own == "" {
		return nil
	}
	types, err := o.actors.Registered()
	for _, t := range types {
		if _, subscribes := t.Topics[topic]; subscribes && t.Tenant() != own {
			return httpapi.WrongTenant(own, "topic", topic)
		}
	}
	return err
}

// systemsOf lists the registered systems of a tenant, sorted.
func (o *owners) systemsOf(tenant yr.Tenant) (systems []string, _ error) {
	types, err := o.actors.Registered()
	for _, t := range types {
		if t.Tenant() == tenant {
			systems = append(systems, t.System)
		}
	}
	slices.Sort(systems)
	return slices.Compact(systems), err
}

// recordFormerOwner notes the owner of a system that is about to be unregistered.
func (o *owners) recordFormerOwner(ctx context.Context, system string) error {
	owner, err := o.ofSystem(ctx, system)
	if err != nil || owner == "" {
		return err
	}
	_, err = durable.Put(ctx, o.records, FormerOwners+system, []byte(owner))
	return yr.Wrap("actors", yr.Communication, err)
}
