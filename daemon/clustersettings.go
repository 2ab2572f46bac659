package daemon

// Applies the settings that the cluster has stored to this node. pkg/clusterconfig decides which ones apply.

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"yr/pkg/clusterconfig"
	"yr/pkg/config"
	"yr/pkg/session"
	"yr/pkg/yr"
)

// clusterSettings has this node's settings after the cluster's were applied.
type clusterSettings struct {
	d       *Daemon
	own     config.Settings // as the node was started; never changed
	current atomic.Pointer[config.Settings]
	changed chan struct{} // capacity 1: current has changed

	isRecovering atomic.Bool // this is the first start after `yr recover`

	node      clusterconfig.Node // set by open
	inherited config.Groups      // owned by open, and then by the goroutine of follow
	reported  atomic.Pointer[[]yr.Finding]
}

func newClusterSettings(d *Daemon) *clusterSettings {
	c := &clusterSettings{d: d, own: d.plan.Settings, changed: make(chan struct{}, 1)}
	c.current.Store(&c.own)
	c.reported.Store(new([]yr.Finding))
	return c
}

func (c *clusterSettings) get() *config.Settings { return c.current.Load() }

func (c *clusterSettings) findings() []yr.Finding { return *c.reported.Load() }

// areStored is false for a temporary cluster, which reads the machine's configuration too, and for the nodes of dscli.
func (c *clusterSettings) areStored() bool {
	return c.d.records != nil && !c.d.plan.Temporary && c.own.Data == nil
}

// open applies the cluster's settings. A daemon that has crashed continues with what its session had, and so does not
// wait for the records.
func (c *clusterSettings) open(ctx context.Context) error {
	d := c.d
	if !c.areStored() {
		return nil
	}
	if d.masters != nil && d.peers.Cluster() == "" { // a new master learns the cluster's ID from its own registry
		select {
		case <-d.masters.ready:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	c.node = clusterconfig.Node{
		Name: c.own.NodeID, Identity: d.identity, Cluster: d.peers.Cluster(), Own: c.own.Groups,
		IsMaster: d.plan.Master, IsRecovering: c.isRecovering.Load(),
	}
	c.inherited = d.plan.Inherited
	inherited := c.inherited
	if d.child.Restarts() == 0 {
		var record clusterconfig.Record
		err := d.waiting.retry(ctx, "the cluster's settings", func(ctx context.Context) (err error) {
			record, err = c.readOrDiscard(ctx)
			return err
		})
		if err != nil {
			return err
		}
		c.node.Contribute(record) // to this copy; publish stores it
		inherited = c.node.Inherited(record)
		for _, f := range c.report(inherited, record) {
			d.warn("%s; %s", f.Found, f.Advice)
		}
	}
	if err := c.apply(inherited); err != nil {
		return err
	}
	return d.plan.Settings.Inherit(inherited)
}

// readOrDiscard deletes settings whose key is gone. Release 0.5.0 does not know their record, and so leaves it behind
// when it discards the key of a lost token.
func (c *clusterSettings) readOrDiscard(ctx context.Context) (clusterconfig.Record, error) {
	record, err := clusterconfig.Read(ctx, c.d.records)
	if yr.CodeOf(err) != yr.Deserialization {
		return record, err
	}
	c.d.warn("the cluster's stored settings cannot be decrypted, and are deleted; set them again with `yr config set`")
	return record, clusterconfig.Discard(ctx, c.d.records)
}

// publish stores a master's configuration, after the start has shown that it works, and then follows later changes.
func (c *clusterSettings) publish(ctx context.Context) error {
	if !c.areStored() {
		return nil
	}
	var warnings []string
	store := func(ctx context.Context) error {
		_, err := clusterconfig.Update(ctx, c.d.records, func(r clusterconfig.Record) error {
			warnings = c.node.Contribute(r)
			return nil
		})
		return err
	}
	if c.node.IsMaster && c.d.child.Restarts() == 0 {
		err := c.d.waiting.retry(ctx, "the cluster's settings", store)
		if yr.CodeOf(err) == yr.DiskFull { // the node must start, so that data can be deleted
			warnings = []string{"this master's configuration was not stored in the cluster: " + err.Error()}
		} else if err != nil {
			return err
		}
	}
	for _, text := range warnings {
		c.d.warn("%s", text)
	}
	c.follow()
	return nil
}

// apply makes groups the current settings, and notes them in the plan for `yr doctor` and for the next daemon.
func (c *clusterSettings) apply(inherited config.Groups) error {
	next := c.own
	if err := next.Inherit(inherited); err != nil {
		return yr.Wrap("apply the settings that `yr config show` lists", yr.ParamInvalid, err)
	}
	c.current.Store(&next)
	select {
	case c.changed <- struct{}{}:
	default:
	}
	if c.d.masters != nil {
		c.d.masters.service.SetTimeouts(next.Timeouts)
	}
	if maps.EqualFunc(inherited, c.inherited, maps.Equal) {
		return nil
	}
	c.inherited = inherited
	logf("this node takes these settings from the cluster: %v", slices.Sorted(maps.Keys(inherited)))
	return c.d.changePlan(func(p *session.Plan) { p.Inherited = inherited })
}

// report returns the disagreements that are new.
func (c *clusterSettings) report(inherited config.Groups, record clusterconfig.Record) []yr.Finding {
	all := c.node.Disagreements(inherited, record)
	known := *c.reported.Swap(&all)
	return slices.DeleteFunc(slices.Clone(all), func(f yr.Finding) bool { return slices.Contains(known, f) })
}

// follow applies later changes, until the daemon closes.
func (c *clusterSettings) follow() {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	c.d.closers = append(c.d.closers, closer{"the cluster's settings", func(context.Context) error {
		cancel()
		running.Wait()
		return nil
	}})
	running.Go(func() {
		clusterconfig.Follow(ctx, c.d.records, func(record clusterconfig.Record) {
			if err := c.apply(c.node.Refresh(c.inherited, record)); err != nil {
				logf("%v", err)
			}
			for _, f := range c.report(c.inherited, record) {
				logf("warning: %s; %s", f.Found, f.Advice)
			}
		})
	})
}

// Change implements gateway.Settings.
func (c *clusterSettings) Change(ctx context.Context, set config.Values, reset []string) (none clusterconfig.Record, _ error) {
	if !c.areStored() {
		return none, yr.E("the cluster's settings", yr.ParamInvalid, "a temporary cluster and the nodes of dscli store none")
	}
	if len(set)+len(reset) > 0 {
		if err := c.d.client.Require("changing the cluster's settings", "0.6"); err != nil {
			return none, err
		}
	}
	return clusterconfig.Update(ctx, c.d.records, func(r clusterconfig.Record) error {
		for _, name := range reset {
			if err := r.Reset(name); err != nil {
				return err
			}
		}
		if err := r.Set(set, c.node.Cluster); err != nil {
			return err
		}
		return checkBackupStorage(r.Groups[config.BackupsGroup].Values)
	})
}

// changePlan changes the session's stored plan, and not d.plan, in which the daemon has changed other fields.
func (d *Daemon) changePlan(change func(*session.Plan)) error {
	stored, err := session.ReadPlan(d.plan.Dir.Plan())
	if err == nil {
		change(stored)
		err = stored.Rewrite()
	}
	return yr.Wrap("store the session's settings", yr.DiskFailed, err)
}
