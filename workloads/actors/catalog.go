package actors

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"time"

	"yr/pkg/durable"
	"yr/pkg/retry"
	"yr/pkg/yr"
)

// catalog is an immutable snapshot of the types, hosts and members. It is at least as new as revision.
type catalog struct {
	revision durable.Revision
	newest   durable.Revision // the highest revision among the catalog's records
	written  map[string]durable.Revision
	types    map[yr.Actor]*Type
	programs map[string]*program
	members  map[durable.Lease]*member
	nodes    map[yr.Node]*member
	hosts    map[yr.Actor][]*program // by type

	projections map[yr.Actor][]*Type // by the type of their source

	systemTenants, topicTenants map[string][]yr.Tenant
}

func (a *Actors) watchCatalog() {
	for wait := time.Duration(0); retry.Sleep(a.running, wait); wait = 10 * retryDelay {
		if c, err := a.refresh(); err == nil {
			a.watch(catalogPrefix, c.revision, func([]durable.Event) error {
				_, err := a.refresh()
				return err
			})
		}
	}
}

// watch passes events under a prefix to changed, until the watch or the callback fails.
func (a *Actors) watch(prefix string, after durable.Revision, changed func([]durable.Event) error) {
	ctx, cancel := context.WithCancel(a.running)
	defer cancel()
	steps, err := a.opt.Records.Watch(ctx, prefix, after)
	if err != nil {
		return
	}
	for step := range steps {
		if len(step.Events) > 0 && changed(step.Events) != nil {
			return
		}
	}
}

// refresh returns a catalog with everything that was written before the call.
func (a *Actors) refresh() (*catalog, error) {
	c := &catalog{
		written: map[string]durable.Revision{}, types: map[yr.Actor]*Type{}, programs: map[string]*program{},
		members: map[durable.Lease]*member{}, nodes: map[yr.Node]*member{}, hosts: map[yr.Actor][]*program{},
		systemTenants: map[string][]yr.Tenant{}, topicTenants: map[string][]yr.Tenant{},
		projections: map[yr.Actor][]*Type{},
	}
	var records []durable.Record
	for page, err := range a.store.pages(catalogPrefix, "") {
		if err != nil {
			return nil, err
		}
		if records == nil {
			c.revision = page.Revision
		}
		records = append(records, page.Records...)
	}
	a.refreshing.Lock()
	defer a.refreshing.Unlock()
	old := a.catalog.Load()
	if old.revision >= c.revision {
		return old, nil
	}
	for _, r := range records {
		if err := a.addToCatalog(c, old, r); err != nil {
			return nil, yr.E("actors", yr.VersionMismatch, "record %q cannot be read: %v", r.Key, err)
		}
	}
	a.catalog.Store(c)
	for lease, m := range old.members {
		if c.members[lease] == nil {
			m.cancel()
		}
	}
	if len(c.types) > 0 {
		a.enable()
	}
	if !maps.Equal(old.written, c.written) {
		a.outbox.rescheduleAll()
	}
	return c, nil
}

// addToCatalog adds a record to c. Unchanged entries are shared with the old catalog.
func (a *Actors) addToCatalog(c, old *catalog, r durable.Record) (err error) {
	c.written[r.Key], c.newest = r.Revision, max(c.newest, r.Revision)
	changed := old.written[r.Key] != r.Revision
	switch {
	case strings.HasPrefix(r.Key, typesPrefix):
		t := old.types[actorOf(r.Key, typesPrefix)]
		if changed {
			t = new(Type)
			err = json.Unmarshal(r.Value, t)
			var code struct{ Tenant yr.Tenant }
			_ = json.Unmarshal(t.Code, &code) // a type may have no code
			t.tenant = code.Tenant
		}
		c.types[t.id()] = t
		c.indexSources(t)
		c.systemTenants[t.System] = append(c.systemTenants[t.System], t.Tenant())
		for topic := range t.Topics {
			c.topicTenants[topic] = append(c.topicTenants[topic], t.Tenant())
		}
	case strings.HasPrefix(r.Key, programsPrefix):
		p := old.programs[r.Key]
		if changed {
			p = &program{key: r.Key, at: r.Revision}
			err = json.Unmarshal(r.Value, &p.Program)
			if p.Node == a.opt.Node {
				p.host = a.opt.Connect(p.Program)
			}
		}
		c.programs[r.Key] = p
		for _, name := range p.Types {
			id := yr.Actor{System: p.System, Name: name}
			c.hosts[id] = append(c.hosts[id], p)
		}
	case strings.HasPrefix(r.Key, membersPrefix):
		m := old.members[r.Lease]
		if m == nil {
			m = new(member)
			m.ctx, m.cancel = context.WithCancel(a.running)
		}
		if changed {
			m = &member{ctx: m.ctx, cancel: m.cancel}
			err = json.Unmarshal(r.Value, m)
		}
		c.members[r.Lease] = m
		if other := c.nodes[m.Node]; other == nil || other.Lease < m.Lease {
			c.nodes[m.Node] = m
		}
	}
	return err
}

// typeOf finds an actor's type. In order of precedence, that is the stored type (has), the type with the actor's name, the type to spawn
// from, or the class of the actor's system.
func (c *catalog) typeOf(id yr.Actor, has, spawn string) *Type {
	find := func(name string) *Type { return c.types[yr.Actor{System: id.System, Name: name}] }
	if has != "" {
		return find(has)
	}
	if t := find(id.Name); t != nil && t.Kind != Unnamed {
		return t
	}
	if spawn != "" {
		return find(spawn)
	}
	if t := find(id.System); t != nil && t.Kind == Class {
		return t
	}
	return nil
}

// typeOf is like catalog.typeOf, but refreshes the catalog before it reports a missing type.
func (a *Actors) typeOf(id yr.Actor, has, spawn string) (*Type, error) {
	if t := a.catalog.Load().typeOf(id, has, spawn); t != nil {
		return t, nil
	}
	c, err := a.refresh()
	if err != nil {
		return nil, err
	}
	if t := c.typeOf(id, has, spawn); t != nil {
		return t, nil
	}
	var systems []string
	for known := range c.types {
		systems = append(systems, known.System)
	}
	const advice = "`yr actors types` lists what is registered"
	switch {
	case !slices.Contains(systems, id.System):
		return nil, Errorf(id, yr.InstanceNotFound, "no program has registered this system; %s", advice)
	case has != "":
		return nil, Errorf(id, yr.InstanceNotFound, "its type %q is registered no more; %s", has, advice)
	case spawn != "":
		return nil, Errorf(id, yr.InstanceNotFound, "its system has no type %.40q to be its parent; %s", spawn, advice)
	}
	return nil, Errorf(id, yr.InstanceNotFound, "its system has no such actor; spawn it from a parent. %s", advice)
}

// typeFor returns an actor's stored type, and checks that the type offers the requested action.
func (a *Actors) typeFor(r *request, has string) (*Type, error) {
	t, err := a.typeOf(r.To, has, "")
	if err != nil || r.Verb != verbInvoke || t.offers(r.Action) {
		return t, err
	}
	if _, err := a.refresh(); err != nil {
		return nil, err
	}
	if t, err = a.typeOf(r.To, has, ""); err != nil || t.offers(r.Action) {
		return t, err
	}
	return nil, Errorf(r.To, yr.FunctionNotFound, "it has no action %.40q; it has %s", r.Action, strings.Join(slices.Concat(t.Actions, t.Getters), ", "))
}
