package actors

import (
	"context"
	"errors"
	"strings"

	"golang.org/x/sync/errgroup"

	"yr/pkg/durable"
	"yr/pkg/yr"
	"yr/workloads/actors"
)

// parallelDeletions is the number of actors that Group.Delete deletes at once.
const parallelDeletions = 16

// Group is the classes of a tenant whose names have one prefix. An application's classes are a group.
type Group struct {
	Actors  *actors.Actors
	Records durable.Store
	Tenant  yr.Tenant
	Prefix  string
}

// Replace registers types, and unregisters the group's other classes. All states are kept.
func (g Group) Replace(ctx context.Context, types []*actors.Type) error {
	o, declared := owners{g.Actors, g.Records}, map[string]bool{}
	for _, t := range types {
		if err := o.claim(ctx, g.Tenant, t); err != nil {
			return err
		}
		declared[t.System] = true
	}
	if err := g.Actors.Register(types, nil); err != nil {
		return err
	}
	registered, err := g.Actors.Registered()
	if err != nil {
		return err
	}
	for _, t := range registered {
		isMember := t.Kind == actors.Class && t.Tenant() == g.Tenant && strings.HasPrefix(t.System, g.Prefix)
		if !isMember || declared[t.System] {
			continue
		}
		if err := o.recordFormerOwner(ctx, t.System); err != nil {
			return err
		}
		if err := g.Actors.Unregister(t.System); err != nil && !errors.Is(err, yr.InstanceNotFound) {
			return err
		}
	}
	return nil
}

// Count returns the number of stored actors, up to a limit. It includes those of unregistered classes.
func (g Group) Count(ctx context.Context, limit int) (count int, _ error) {
	systems, err := g.Actors.Systems.Claimed(ctx, g.Tenant, g.Prefix)
	if err != nil {
		return 0, err
	}
	for _, system := range systems {
		for after := ""; count < limit; {
			page, more, err := g.Actors.List(system, after, durable.MaxPage)
			if err != nil {
				return 0, err
			}
			count += len(page)
			if !more {
				break
			}
			after = page[len(page)-1].Name
		}
	}
	return min(count, limit), nil
}

// Delete deletes the group's actors with their messages, and unregisters its classes.
func (g Group) Delete(ctx context.Context) error {
	systems, err := g.Actors.Systems.Claimed(ctx, g.Tenant, g.Prefix)
	if err != nil {
		return err
	}
	// Only an actor with a type can be deleted. These types have no actions, so that no call creates another actor.
	var closed []*actors.Type
	for _, system := range systems {
		closed = append(closed, actors.ClassWithoutActions(g.Tenant, system))
	}
	if err := g.Actors.Register(closed, nil); err != nil {
		return err
	}
	for _, system := range systems {
		if err := g.deleteActors(ctx, system); err != nil {
			return err
		}
	}
	topics, err := g.Actors.Topics.Claimed(ctx, g.Tenant, g.Prefix)
	if err == nil {
		err = g.Actors.DeleteMessages(systems, topics)
	}
	if err != nil {
		return err
	}
	return g.Replace(ctx, nil)
}

// DeleteTenant deletes all classes of a tenant with their actors.
func DeleteTenant(ctx context.Context, all *actors.Actors, records durable.Store, tenant yr.Tenant) error {
	g, o := Group{Actors: all, Records: records, Tenant: tenant}, owners{all, records}
	if err := g.Replace(ctx, nil); err != nil {
		return err
	}
	// Delete finds classes by their claims, which early releases did not store.
	for former, err := range durable.All(ctx, records, FormerOwners) {
		if err == nil && yr.Tenant(former.Value) == tenant {
			err = o.claim(ctx, tenant, &actors.Type{System: former.Key[len(FormerOwners):]})
		}
		if err != nil {
			return err
		}
	}
	return g.Delete(ctx)
}

func (g Group) deleteActors(ctx context.Context, system string) error {
	for after := ""; ; {
		page, more, err := g.Actors.List(system, after, durable.MaxPage)
		if err != nil {
			return err
		}
		var deletions errgroup.Group
		deletions.SetLimit(parallelDeletions)
		for _, one := range page {
			deletions.Go(func() error { return g.Actors.Delete(ctx, one.Actor) })
			after = one.Name
		}
		if err := deletions.Wait(); err != nil || !more {
			return err
		}
	}
}
