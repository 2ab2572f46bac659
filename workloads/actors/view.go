package actors

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"yr/pkg/yr"
)

// Views for operators. Nothing here activates an actor.

// Types lists the registered types.
func (a *Actors) Types() ([]yr.ActorTypeView, error) {
	c, err := a.refresh()
	if err != nil {
		return nil, err
	}
	views := []yr.ActorTypeView{}
	for id, t := range c.types {
		v := yr.ActorTypeView{System: t.System, Name: t.Name, Kind: string(t.Kind), Actions: t.Actions, Hosts: []string{}}
		v.Warnings = a.warnings(c, t)
		if t.Code != nil {
			v.Hosts = append(v.Hosts, "workers")
		}
		for _, p := range c.hosts[id] {
			if p.host != nil || c.nodes[p.Node] != nil {
				v.Hosts = append(v.Hosts, fmt.Sprintf("%s:%d", p.Node, p.Port))
			}
		}
		views = append(views, v)
	}
	slices.SortFunc(views, func(v, w yr.ActorTypeView) int {
		return cmp.Or(cmp.Compare(v.System, w.System), cmp.Compare(v.Name, w.Name))
	})
	return views, nil
}

// List returns a page of a system's actors whose names sort after the given name.
func (a *Actors) List(system, after string, limit int) (views []yr.ActorView, more bool, err error) {
	if err := checkName("system", system); err != nil {
		return nil, false, err
	}
	page, err := a.store.page(headsPrefix+system+sep, key(headsPrefix, yr.Actor{System: system, Name: after})+"\x00", limit)
	if err != nil {
		return nil, false, err
	}
	c, err := a.refresh()
	if err != nil {
		return nil, false, err
	}
	views = []yr.ActorView{}
	for _, r := range page.Records {
		var h head
		if err := json.Unmarshal(r.Value, &h); err != nil {
			return nil, false, err
		}
		views = append(views, c.view(actorOf(r.Key, headsPrefix), h))
	}
	return views, page.More, nil
}

// Describe shows an actor that was spawned or called.
func (a *Actors) Describe(id yr.Actor) (v yr.ActorView, err error) {
	if err := checkActor(id); err != nil {
		return v, err
	}
	h, err := a.store.head(id)
	if err != nil {
		return v, err
	}
	if h.at == 0 {
		return v, Errorf(id, yr.InstanceNotFound, "nothing is stored of it; `yr actors list` shows the actors that there are")
	}
	c, err := a.refresh()
	if err != nil {
		return v, err
	}
	return c.view(id, h), nil
}

func (c *catalog) view(id yr.Actor, h head) yr.ActorView {
	v := yr.ActorView{Actor: id, Type: h.Type, Revision: h.Revision}
	if m := c.members[h.Lease]; m != nil {
		v.Node = m.Node
	}
	return v
}

// Metrics returns this node's collectors.
func (a *Actors) Metrics() []prometheus.Collector {
	counter := func(name, help string, read func() uint64) prometheus.Collector {
		return prometheus.NewCounterFunc(prometheus.CounterOpts{Name: name, Help: help}, func() float64 { return float64(read()) })
	}
	return []prometheus.Collector{
		counter("yr_actor_actions_total", "Actions that hosts were given.", a.turns.Load),
		counter("yr_actor_actions_failed_total", "Those of them that failed.", a.failures.Load),
		counter("yr_actor_snapshots_total", "Revisions that were saved.", a.snapshots.Load),
		counter("yr_actor_messages_failed_total", "Failures of messages that nobody waited for.", a.asyncFailures.Load),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "yr_actors_active", Help: "Actors in this node's memory."}, func() float64 {
			a.mu.Lock()
			defer a.mu.Unlock()
			return float64(len(a.active))
		}),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "yr_actor_messages_stored", Help: "Timers and messages in the cluster's records."}, func() float64 {
			a.outbox.mu.Lock()
			defer a.outbox.mu.Unlock()
			return float64(len(a.outbox.entries))
		}),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "yr_actor_dead_letters", Help: "Messages in the cluster's records that have used up their attempts."}, func() float64 {
			a.outbox.mu.Lock()
			defer a.outbox.mu.Unlock()
			return float64(len(a.outbox.dead))
		}),
	}
}
