package groups

import (
	"strings"
	"time"

	"yr/pkg/yr"
	"yr/scheduler"
)

// Looking up the group and the bundle for a piece of work. The owner knows where the bundles are. Other nodes read the group from
// the registry and ask the leader for a placement.

// cachedGroup caches the registry entry of a group that another node owns.
type cachedGroup struct {
	id       yr.ID // zero: not known yet
	bundles  int
	missing  bool // there is none of this name
	querying bool
	received time.Time
}

const (
	// cacheTTL is how long a cached entry is valid.
	cacheTTL = time.Second
	// forgetAfter is how long an unused entry stays in the cache.
	forgetAfter = time.Minute
)

// Owns reports whether this node owns the group, and so has newer state than the leader.
func (t *Table) Owns(k Key) bool { return t.groups[k] != nil }

// Find returns the bundle of a group that work is to run in; index may be
// [scheduler.AnyBundle]. An error with code ResourceNotEnough means that it may be there
// soon.
func (t *Table) Find(k Key, index int) (Bundle, error) {
	var id yr.ID
	var bundles int
	if g := t.groups[k]; g != nil {
		switch {
		case g.state == failed:
			return Bundle{}, yr.E("schedule", yr.CodeOf(g.failure), "resource group %s could not be made: %s", g.label(), yr.Reason(g.failure))
		case !g.wasComplete:
			return Bundle{}, yr.E("schedule", yr.ResourceNotEnough, "resource group %s is not there yet: %s", g.label(), g.reason)
		}
		id, bundles = g.id, len(g.bundles)
	} else {
		s, err := t.cached(k)
		if err != nil {
			return Bundle{}, err
		}
		id, bundles = s.id, s.bundles
	}
	if index >= bundles {
		return Bundle{}, yr.E("schedule", yr.ParamInvalid, "resource group %q has bundles 0 to %d and none with index %d", k.Name, bundles-1, index)
	}
	return Bundle{id, index}, nil
}

// cached returns the cached entry of a group, and starts a lookup if necessary.
func (t *Table) cached(k Key) (*cachedGroup, error) {
	unknown := yr.E("schedule", yr.ParamInvalid, "there is no resource group %q; make it with create_resource_group first", k.Name)
	if t.opt.Alone {
		return nil, unknown
	}
	now, s := t.host.Now(), t.sights[k]
	if s == nil {
		for k, old := range t.sights {
			if now.Sub(old.received) > forgetAfter && !old.querying {
				delete(t.sights, k)
			}
		}
		s = &cachedGroup{}
		t.sights[k] = s
	}
	fresh := now.Sub(s.received) <= cacheTTL
	if !fresh && !s.querying {
		t.lookUp(k, s)
	}
	switch {
	case s.missing && fresh:
		return nil, unknown
	case s.id.IsZero():
		return nil, yr.E("schedule", yr.ResourceNotEnough, "resource group %q is being looked for", k.Name)
	}
	return s, nil
}

// lookUp asks the registry for a group.
func (t *Table) lookUp(k Key, s *cachedGroup) {
	s.querying = true
	t.host.Find(k, func(at Registration, err error) {
		finish := func() {
			s.querying = false
			t.host.Changed()
		}
		if err != nil {
			t.host.After(retryInterval, finish) // the lookup is then retried
			return
		}
		finish()
		s.received = t.host.Now()
		s.missing = at.Node == "" || at.Node == t.opt.Node // this node would know it
		s.id, s.bundles = at.Group, at.Bundles
		if s.missing {
			s.id = yr.ID{}
		}
	})
}

// Offer finds a bundle of an owned group on another node that can fit a worker. used returns what this node's workers use of a
// bundle.
func (t *Table) Offer(k Key, want Bundle, need yr.Resources, used func(b Bundle) yr.Resources) (yr.Node, Bundle, error) {
	g := t.groups[k]
	possible := false
	for i := range g.bundles {
		p := &g.bundles[i]
		if want.Index != scheduler.AnyBundle && want.Index != i || !covers(p.need, need) {
			continue
		}
		possible = true
		if !p.held || p.node == t.opt.Node || !t.host.Now().After(p.retryAt) {
			continue
		}
		b, left := Bundle{g.id, i}, p.need.Clone()
		left.Sub(used(b))
		if covers(left, need) {
			return p.node, b, nil
		}
	}
	if !possible {
		return "", want, yr.E("schedule", yr.ResourceConfigError, "invalid resource parameter: no bundle of resource group %s can ever hold %s", g.label(), need)
	}
	return "", want, yr.E("schedule", yr.ResourceNotEnough, "resource group %s has no room now for %s", g.label(), need)
}

// covers reports whether a bundle has the needed amounts. Accelerators are requested by patterns, which the bundle's node checks.
func covers(have, need yr.Resources) bool {
	for name, amount := range need {
		if !strings.Contains(name, "/") && have[name] < amount {
			return false
		}
	}
	return true
}

// Full briefly skips a bundle whose node has refused a worker. If another node owns the group, the group may have ended.
func (t *Table) Full(b Bundle) {
	for _, s := range t.sights {
		if s.id == b.Group {
			s.received = time.Time{}
		}
	}
	for _, g := range t.groups {
		if g.id == b.Group && b.Index < len(g.bundles) {
			g.bundles[b.Index].retryAt = t.host.Now().Add(retryInterval)
		}
	}
}
