package pools

// Changes that users make to pools while the cluster runs. They are stored, and apply on top of the configuration.

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"yr/pkg/config"
	"yr/pkg/durable"
	"yr/pkg/yr"
)

const (
	// overridesPrefix is followed by a pool's name.
	overridesPrefix = "pools/overrides/"
	// shutdownLasts is how long the pools stay empty after yr.PoolShutdown, in case their master is not stopped after all.
	shutdownLasts = 5 * time.Minute
)

// override is the stored difference between a pool and its configuration.
type override struct {
	Settings map[string]any `json:"settings,omitempty"`
	Paused   bool           `json:"paused,omitempty"`
	Emptied  bool           `json:"emptied,omitempty"` // implies Paused
	Cluster  yr.ClusterID   `json:"cluster"`           // that has stored it
}

func (o *override) isZero() bool { return len(o.Settings) == 0 && !o.Paused }

type changeRequest struct {
	yr.PoolChange
	done chan error
}

// Change applies a user's change, and returns when it is stored and shown.
func (c *Controller) Change(ctx context.Context, change yr.PoolChange) error {
	request := changeRequest{change, make(chan error, 1)}
	select {
	case c.changes <- request:
		return <-request.done
	case <-ctx.Done():
		return yr.E("change the pool", yr.Unavailable, "the leader has not loaded the pools yet; try again")
	}
}

func refusal(name, format string, args ...any) error {
	return yr.E(fmt.Sprintf("change pool %.40q", name), yr.ParamInvalid, format, args...)
}

func (t *term) applyChange(ctx context.Context, change yr.PoolChange) error {
	if change.Action == yr.PoolShutdown {
		t.shutdownAt = time.Now()
		return nil
	}
	next, err := t.changed(change)
	if err != nil {
		return err
	}
	settings, err := t.settingsOf(change.Pool, next)
	if err != nil {
		return err
	}
	old := t.pools[change.Pool]
	losesMachines := old != nil && (settings == nil || settings.Provider != old.Provider)
	if losesMachines && slices.ContainsFunc(t.sortedMachines(), func(m *machine) bool { return m.Pool == old.Name }) {
		return refusal(old.Name, "nothing could stop its machines then; run `yr pools empty %s`, and wait until they are gone", old.Name)
	}
	if err := t.saveOverride(ctx, change.Pool, next); err != nil {
		return err
	}
	t.opt.Log.Info().Str("pool", change.Pool).Str("action", change.Action).Msg("a pool was changed")
	t.install(change.Pool, settings, next)
	return nil
}

// changed returns a pool's override after a change.
func (t *term) changed(change yr.PoolChange) (override, error) {
	o, isStored := t.overrides[change.Pool]
	if !isStored && t.pools[change.Pool] == nil && change.Action != yr.PoolSet {
		return o, refusal(change.Pool, "there is no such pool; `yr pools` lists them")
	}
	switch change.Action {
	case yr.PoolSet:
		o.Settings = merged(o.Settings, change.Settings)
	case yr.PoolPause:
		o.Paused, o.Emptied = true, false
	case yr.PoolEmpty:
		o.Paused, o.Emptied = true, true
	case yr.PoolResume:
		o.Paused, o.Emptied, t.shutdownAt = false, false, time.Time{}
	case yr.PoolReset:
		o = override{}
	default:
		return o, refusal(change.Pool, "%.40q is no action; use set, pause, empty, resume or reset", change.Action)
	}
	return o, nil
}

// settingsOf returns nil for a pool that is neither configured nor created by the override.
func (c *Controller) settingsOf(name string, o override) (settings *config.Pool, _ error) {
	var table map[string]any
	configured := c.opt.Pools()
	if at := slices.IndexFunc(configured, func(p config.Pool) bool { return p.Name == name }); at >= 0 {
		settings = &configured[at]
		table = settings.Table
	}
	if len(o.Settings) == 0 {
		return settings, nil
	}
	return config.ReadPool(name, merged(table, o.Settings))
}

// merged applies changes to a copy of a table. Setting one label or resource keeps the others.
func merged(table, changes map[string]any) map[string]any {
	result := maps.Collect(maps.All(table))
	for key, value := range changes {
		if inner, isTable := value.(map[string]any); isTable {
			old, _ := table[key].(map[string]any)
			value = merged(old, inner)
		}
		result[key] = value
	}
	return result
}

// install puts a pool's settings into effect. A failing pool tries again at once, since they may be the repair.
func (t *term) install(name string, settings *config.Pool, o override) {
	t.overrides[name] = o
	delete(t.conflicts, name)
	if settings == nil {
		delete(t.pools, name)
		return
	}
	if t.pools[name] == nil {
		t.pools[name] = &pool{slots: make(chan struct{}, maxRequests)}
	}
	p := t.pools[name]
	p.Pool, p.provider = settings, t.opt.NewProvider(settings)
	p.failures, p.startProblem, p.listFailures = 0, "", 0
}

// loadPools installs the configured pools and the stored overrides.
func (t *term) loadPools(ctx context.Context) error {
	t.pools, t.overrides, t.conflicts = map[string]*pool{}, map[string]override{}, map[string]error{}
	for _, p := range t.opt.Pools() {
		t.install(p.Name, &p, override{})
	}
	for stored, err := range durable.All(ctx, t.cluster.Records, overridesPrefix) {
		var o override
		if err == nil {
			err = json.Unmarshal(stored.Value, &o)
		}
		if err != nil {
			return fmt.Errorf("read %s: %w", overridesPrefix, err)
		}
		o.Paused = o.Paused || o.Cluster != t.cluster.ID // restoring a backup must not start machines unasked
		name := strings.TrimPrefix(stored.Key, overridesPrefix)
		if settings, err := t.settingsOf(name, o); err != nil {
			t.overrides[name], t.conflicts[name] = o, err
		} else {
			t.install(name, settings, o)
		}
	}
	return nil
}

func (t *term) saveOverride(ctx context.Context, name string, o override) (err error) {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	if t.fence == 0 { // the cluster's first pool
		if t.fence, err = durable.Put(ctx, t.cluster.Records, fenceKey, nil); err != nil {
			return err
		}
	}
	o.Cluster = t.cluster.ID
	write := durable.Write{Key: overridesPrefix + name, Delete: o.isZero()}
	if !write.Delete {
		write.Value, _ = json.Marshal(o) // it was decoded from JSON
	}
	result, err := t.cluster.Records.Apply(ctx, durable.Txn{
		If: []durable.Condition{{Key: fenceKey, Revision: t.fence}}, Do: []durable.Write{write},
	})
	if err == nil && !result.OK {
		return errDeposed
	}
	return err
}

func (t *term) shuttingDown() bool { return time.Since(t.shutdownAt) < shutdownLasts }

// paused reports whether a pool may request no machines.
func (t *term) paused(p *pool) bool {
	return t.overrides[p.Name].Paused || t.conflicts[p.Name] != nil || t.shuttingDown()
}
