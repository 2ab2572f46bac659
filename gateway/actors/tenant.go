package actors

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"sync"

	"yr/gateway/httpapi"
	"yr/pkg/durable"
	"yr/pkg/yr"
	"yr/workloads/actors"
)

// Systems and topics have one namespace in the cluster. A system belongs to the tenant that registered its class; those of
// Spawn's SDKs belong to the default tenant. States outlive a registration, so the owner is noted when it ends.

const formerOwners = "access/actors/" // SYSTEM: its tenant when it was unregistered

type owners struct {
	actors  *actors.Actors
	records durable.Store
	parsed  sync.Map // system: parsedCode. Code holds a pickle, which is too long to read for each call.
}

type parsedCode struct {
	id     string
	tenant yr.Tenant
}

func (o *owners) ofType(t *actors.Type) yr.Tenant {
	if t.Code == nil {
		return yr.DefaultTenant
	}
	if known, ok := o.parsed.Load(t.System); ok && known.(parsedCode).id == t.CodeID {
		return known.(parsedCode).tenant
	}
	var code struct{ Tenant yr.Tenant }
	_ = json.Unmarshal(t.Code, &code) // it was written as JSON
	tenant := cmp.Or(code.Tenant, yr.DefaultTenant)
	o.parsed.Store(t.System, parsedCode{t.CodeID, tenant})
	return tenant
}

// ofSystem returns the tenant that owns a system, or "" if the name is unused.
func (o *owners) ofSystem(ctx context.Context, system string) (yr.Tenant, error) {
	types, err := o.actors.Registered()
	if err != nil {
		return "", err
	}
	if at := slices.IndexFunc(types, func(t *actors.Type) bool { return t.System == system }); at >= 0 {
		return o.ofType(types[at]), nil
	}
	stored, _, err := o.actors.List(system, "", 1)
	if err != nil || len(stored) == 0 {
		return "", err
	}
	former, _, err := o.records.Get(ctx, formerOwners+system)
	return cmp.Or(yr.Tenant(former.Value), yr.DefaultTenant), yr.Wrap("actors", yr.Communication, err)
}

// check rejects a tenant's token that names another tenant's system. Only a registration may name an unused system, because a
// message to it would be delivered to whichever tenant registers it later.
func (o *owners) check(ctx context.Context, system string, mayBeFree bool) error {
	own := httpapi.CallerTenant(ctx)
	if own == "" {
		return nil
	}
	if t := o.actors.KnownClass(system); t != nil && !mayBeFree && o.ofType(t) == own {
		return nil
	}
	switch owner, err := o.ofSystem(ctx, system); {
	case err != nil, owner == own, owner == "" && mayBeFree:
		return err
	case owner == "":
		return yr.E("actors", yr.InstanceNotFound, "tenant %s has no system %.40q; see `yr actors types`", own, system)
	}
	return httpapi.WrongTenant(own, "system", system)
}

// checkTopics refuses topics that actors of another tenant subscribe to.
func (o *owners) checkTopics(ctx context.Context, topics ...string) error {
	own := httpapi.CallerTenant(ctx)
	if own == "" || len(topics) == 0 {
		return nil
	}
	types, err := o.actors.Registered()
	for _, t := range types {
		for _, topic := range topics {
			if _, subscribes := t.Topics[topic]; subscribes && o.ofType(t) != own {
				return httpapi.WrongTenant(own, "topic", topic)
			}
		}
	}
	return err
}

// systemsOf lists the registered systems of a tenant, sorted.
func (o *owners) systemsOf(tenant yr.Tenant) (systems []string, _ error) {
	types, err := o.actors.Registered()
	for _, t := range types {
		if o.ofType(t) == tenant {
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
	_, err = durable.Put(ctx, o.records, formerOwners+system, []byte(owner))
	return yr.Wrap("actors", yr.Communication, err)
}
