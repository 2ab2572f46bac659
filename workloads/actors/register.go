package actors

import (
	"context"
	"errors"
	"fmt"
	"time"

	"yr/pkg/retry"
	"yr/pkg/yr"
)

// Registration of types, hosts and actors.

// Register adds or replaces types. Active actors use the new types from their next turn. If a program hosts the types, p must have Port,
// Dialect and System set, and replaces any earlier program on that port. Register returns when the existing actors have
// the timers and subscriptions that the types add.
func (a *Actors) Register(types []*Type, p *Program) error {
	for _, t := range types {
		if err := t.Check(); err != nil {
			return err
		}
	}
	before, err := a.refresh()
	if err != nil {
		return err
	}
	var names []string
	for _, t := range types {
		stored := *t
		stored.Backfill = t.needsBackfill(before.types[t.id()])
		if err := a.store.write(asJSON(key(typesPrefix, t.id()), &stored)); err != nil {
			return err
		}
		names = append(names, t.Name)
	}
	if p != nil && len(types) > 0 { // a program without types is only a client
		p.Node, p.Types, p.Since = a.opt.Node, names, time.Now()
		if err := a.store.write(asJSON(fmt.Sprintf("%s%s/%d", programsPrefix, p.Node, p.Port), p)); err != nil {
			return err
		}
	}
	c, err := a.refresh()
	if err != nil {
		return err
	}
	for _, t := range types {
		for _, warning := range a.warnings(c, t) {
			a.opt.Log.Warn().Stringer("actor", t.id()).Msg(warning)
		}
		if stored := c.types[t.id()]; stored != nil && stored.Backfill {
			if err := a.backfill(c, stored); err != nil {
				return fmt.Errorf("%s is registered, but some of its actors lack its new timers and topics, "+
					"so register it again: %w", t.Name, err)
			}
		}
		if t.Kind == Named && t.Durable {
			if err := a.subscribe(t.id(), t); err != nil {
				return err
			}
			a.goTracked(func() { _, _ = a.route(a.accepting, &request{Message: Message{To: t.id()}, Verb: verbActivate}) }) // on failure, the first call activates the actor
		}
	}
	return nil
}

// Unregister removes a system's types and hosts, which ends its timers. Actor states are kept.
func (a *Actors) Unregister(system string) error {
	c, err := a.refresh()
	if err != nil {
		return err
	}
	err = yr.E("actors", yr.InstanceNotFound, "no system %.40q is registered; see `yr actors types`", system)
	for id := range c.types {
		if id.System == system {
			err = a.store.purge(typesPrefix+system+sep, a.store.write)
			break
		}
	}
	for key, p := range c.programs {
		if p.System == system && err == nil {
			err = a.store.write(removal(key))
		}
	}
	if err == nil {
		_, err = a.refresh()
	}
	return err
}

// CheckCode loads the code of a type in a temporary process.
func (a *Actors) CheckCode(ctx context.Context, t *Type) error {
	if loader, ok := a.opt.Workers.(Loader); ok {
		return loader.Load(ctx, t)
	}
	return nil
}

// DeleteMessages deletes the stored messages and dead letters of systems, and the subscriptions to topics.
func (a *Actors) DeleteMessages(systems, topics []string) error {
	var prefixes []string
	for _, system := range systems {
		prefixes = append(prefixes, messagesPrefix+system+sep, taskStartsPrefix+system+sep, deadPrefix+system+sep)
	}
	for _, topic := range topics {
		prefixes = append(prefixes, subscribers(topic))
	}
	for _, prefix := range prefixes {
		if err := a.store.purge(prefix, a.store.write); err != nil {
			return err
		}
	}
	return nil
}

// Spawn gives an actor its type, unless it has one. It neither activates the actor nor waits for it.
func (a *Actors) Spawn(ctx context.Context, id yr.Actor, parent string) error {
	if err := checkActor(id); err != nil {
		return err
	}
	t, err := a.typeOf(id, "", parent)
	for begun := time.Now(); errors.Is(err, yr.InstanceNotFound) && time.Since(begun) < registerGrace && retry.Sleep(ctx, 5*retryDelay); {
		t, err = a.typeOf(id, "", parent)
	}
	if err != nil {
		return err
	}
	for {
		h, err := a.store.head(id)
		if err != nil || h.Type != "" {
			return err
		}
		h.Type = t.Name
		if _, err = a.store.setHead(id, h); !errors.Is(err, errMoved) {
			return err
		}
	}
}
