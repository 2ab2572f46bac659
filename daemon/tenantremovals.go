package daemon

// This node's part of `yr tenants remove`. A running node is asked to delete the tenant's files. A node that was stopped
// or dead compares the cluster's removals with those that it has applied, before it serves again. A removal is applied
// only once, because a later tenant may have the same name.

import (
	"context"
	"encoding/json"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"time"

	"yr/pkg/disk"
	"yr/pkg/durable"
	"yr/pkg/retry"
	"yr/pkg/session"
	"yr/pkg/tenants"
	"yr/pkg/yr"
)

const (
	removalsFile = "tenant-removals" // in the data directory

	removalsTimeout = 5 * time.Second // for reading the removals
)

// appliedRemovals is the content of removalsFile.
type appliedRemovals struct {
	Cluster yr.ClusterID            `json:"cluster,omitempty"` // whose removals the node has followed
	Times   map[yr.Tenant]time.Time `json:"times,omitempty"`   // of the last applied removal of each name
	// Revision is that up to which all removals of Cluster are applied.
	Revision durable.Revision `json:"revision,omitempty"`
}

// tenantRemovals applies the removals of tenants to this node.
type tenantRemovals struct {
	d       *Daemon
	changed chan struct{} // see checkSoon; has room for one signal

	// busy is full while removals are read or applied, and guards the next fields. A goroutine that waited for a mutex
	// meanwhile would stop the simulation's clock.
	busy     chan struct{}
	registry *tenants.Registry // nil before open, and on a node without records
	applied  appliedRemovals
	listed   tenants.Removals // what missed has read last
}

func newTenantRemovals(d *Daemon) tenantRemovals {
	return tenantRemovals{d: d, changed: make(chan struct{}, 1), busy: make(chan struct{}, 1)}
}

func (t *tenantRemovals) lock() (unlock func()) {
	t.busy <- struct{}{}
	return func() { <-t.busy }
}

func (t *tenantRemovals) path() string { return filepath.Join(t.d.plan.Settings.DataDir, removalsFile) }

// load takes a missing or damaged file for that of a node that has followed no cluster.
func (t *tenantRemovals) load() {
	text, err := os.ReadFile(t.path())
	if err == nil {
		text, err = disk.VerifyChecksum(t.path(), text)
	}
	if err != nil || json.Unmarshal(text, &t.applied) != nil {
		t.applied = appliedRemovals{}
	}
}

// save notes that removals were applied. The node must not serve a later tenant of their names before that.
func (t *tenantRemovals) save(removals map[yr.Tenant]time.Time) error {
	next := t.applied
	next.Cluster, next.Times = t.d.peers.Cluster(), map[yr.Tenant]time.Time{}
	maps.Copy(next.Times, t.applied.Times)
	maps.Copy(next.Times, removals)
	return t.write(next)
}

func (t *tenantRemovals) write(next appliedRemovals) error {
	text, err := json.Marshal(next)
	if err == nil && !t.d.plan.Temporary {
		err = session.WriteAtomic(t.path(), disk.WithChecksum(text), 0o600)
	}
	if err == nil {
		t.applied = next
	}
	return yr.Wrap("note the removals of tenants", yr.DiskFailed, err)
}

// noteCluster runs at the end of a start, when even the master of a new cluster knows its ID.
func (t *tenantRemovals) noteCluster() {
	defer t.lock()()
	if t.registry == nil || t.applied.Cluster == t.d.peers.Cluster() {
		return
	}
	if err := t.save(nil); err != nil { // a full disk must not keep the node from starting
		t.d.warn("%v", err)
	}
}

// missed returns the removals that this node has not applied. After a restore, the records may have older ones than it.
func (t *tenantRemovals) missed(ctx context.Context) (map[yr.Tenant]time.Time, error) {
	ctx, cancel := context.WithTimeout(ctx, removalsTimeout)
	defer cancel()
	all, err := t.registry.Removals(ctx)
	if err != nil {
		return nil, yr.E("read the removals of tenants", yr.Communication, "%v", err)
	}
	if t.followsCluster() && all.Forgotten > t.applied.Revision {
		return nil, yr.E("apply the removals of tenants", yr.ParamInvalid,
			"a tenant was removed while this node was away, and after %.0f days the cluster has forgotten its name; "+
				"run `yr reset-node`, or delete what %s has of removed tenants, and then its file %s",
			tenants.RemovalRetention.Hours()/24, t.d.plan.Settings.DataDir, removalsFile)
	}
	t.listed = all
	missed := maps.Clone(all.Times)
	maps.DeleteFunc(missed, func(tenant yr.Tenant, at time.Time) bool { return !at.After(t.applied.Times[tenant]) })
	return missed, nil
}

// noteCaughtUp is called when all that missed has returned is applied. It forgets what the cluster has forgotten.
func (t *tenantRemovals) noteCaughtUp() {
	hasChanged := t.applied.Revision != t.listed.Latest
	t.applied.Revision = t.listed.Latest
	for tenant, at := range t.applied.Times {
		_, isListed := t.listed.Times[tenant]
		if !isListed && t.d.host.WallClock().Sub(at) > tenants.RemovalRetention {
			delete(t.applied.Times, tenant)
			_ = os.Remove(tenantFiles{d: t.d, tenant: tenant, removed: at}.markFile()) // most nodes have none
			hasChanged = true
		}
	}
	if !hasChanged {
		return
	}
	if err := t.save(nil); err != nil { // a full disk must not keep the node from serving
		logf("%v", err)
	}
}

// forgetOld is the periodic cleanup of this node's file, and on a master of the records.
func (t *tenantRemovals) forgetOld(ctx context.Context) error {
	if t.registry != nil && t.d.plan.Master {
		if err := t.registry.ForgetOldRemovals(ctx, t.d.host.WallClock()); err != nil {
			return err
		}
	}
	return t.catchUp(ctx)
}

// awaitMissed is missed for a start.
func (t *tenantRemovals) awaitMissed(ctx context.Context) (missed map[yr.Tenant]time.Time, err error) {
	err = t.d.waiting.retry(ctx, "the masters' records", func(ctx context.Context) (err error) {
		missed, err = t.missed(ctx)
		return err
	})
	return missed, err
}

func errNotRemoved(tenant yr.Tenant, err error) error {
	if err == nil {
		return nil
	}
	return yr.E("delete the files of the removed tenant "+string(tenant), yr.DiskFailed,
		"%v; correct that, or delete these files by hand", err)
}

// takePart implements tenantsapi.Node.RemoveFiles.
func (t *tenantRemovals) takePart(ctx context.Context, tenant yr.Tenant) error {
	defer t.lock()()
	at, err := t.registry.RecordRemoval(ctx, tenant, t.d.host.WallClock())
	if err != nil {
		return err
	}
	if err := (tenantFiles{d: t.d, tenant: tenant, removed: at}).remove(ctx); err != nil {
		return errNotRemoved(tenant, err)
	}
	return t.save(map[yr.Tenant]time.Time{tenant: at})
}

// open applies the removals that a starting node has missed. The node has joined, so later removals wait for it.
func (t *tenantRemovals) open(ctx context.Context, registry *tenants.Registry) error {
	if registry == nil {
		return nil
	}
	defer t.lock()()
	t.registry = registry
	t.load()
	t.followChanges()
	if t.d.child.Restarts() > 0 && t.followsCluster() {
		return nil // see afterCrash
	}
	missed, err := t.awaitMissed(ctx)
	if err == nil && !t.followsCluster() {
		err = t.revertUndone(ctx)
	}
	if err == nil && len(missed) > 0 {
		err = t.applyAtStart(ctx, missed)
	}
	if err == nil {
		t.noteCaughtUp()
	}
	return err
}

// revertUndone handles the removals that this node has applied, and that a restore has undone. The removed tenant is
// back then, and must not get the files of its successor.
func (t *tenantRemovals) revertUndone(ctx context.Context) error {
	known := map[yr.Tenant]time.Time{}
	if t.d.membership.get().Backup != "" { // the backup may have been restored on a new machine
		known = t.d.markedRemovals()
	}
	maps.Copy(known, t.applied.Times)
	for tenant, at := range known {
		mayBeForgotten := t.d.host.WallClock().Sub(at) > tenants.RemovalRetention
		if mayBeForgotten || !at.After(t.listed.Times[tenant]) {
			continue
		}
		streams, err := t.d.streamDirs()
		var places []string
		if err == nil {
			places, err = tenantFiles{d: t.d, tenant: tenant, removed: at, streams: streams[tenant]}.setAside(ctx)
		}
		if err != nil {
			return yr.E("set aside the files of a later tenant "+string(tenant), yr.DiskFailed,
				"%v; correct that, or move these files by hand", err)
		}
		if len(places) > 0 {
			t.d.warn("this cluster's data is from before the removal of tenant %s, so the files of the next tenant of that "+
				"name are now in %s", tenant, strings.Join(places, " and "))
		}
		if _, wasApplied := t.applied.Times[tenant]; !wasApplied {
			continue
		}
		t.applied.Times[tenant] = t.listed.Times[tenant]
		if err := t.write(t.applied); err != nil {
			return err
		}
	}
	return nil
}

func (t *tenantRemovals) applyAtStart(ctx context.Context, missed map[yr.Tenant]time.Time) error {
	streams, err := t.d.streamDirs()
	if err != nil {
		return yr.Wrap("read the durable streams", yr.DiskFailed, err)
	}
	for tenant, at := range missed {
		files := tenantFiles{d: t.d, tenant: tenant, removed: at, streams: streams[tenant]}
		if path := t.doubtfulFile(files); path != "" {
			t.d.warn("tenant %s was removed at %s, but this node keeps its files, because %s may be another tenant's of "+
				"that name; if there is none, run `yr tenants remove %[1]s --yes`", tenant, at.Format(time.RFC3339), path)
			err = files.mark()
		} else {
			err = files.remove(ctx)
		}
		if err != nil {
			return errNotRemoved(tenant, err)
		}
	}
	t.applied.Revision = t.listed.Latest
	return t.save(missed)
}

// followsCluster reports whether this node has applied the removals of its present cluster whenever it ran.
func (t *tenantRemovals) followsCluster() bool {
	return t.applied.Cluster != "" && t.applied.Cluster == t.d.peers.Cluster()
}

// doubtfulFile returns a file that may not be the removed tenant's, or "".
func (t *tenantRemovals) doubtfulFile(files tenantFiles) string {
	former, present := t.applied.Cluster, t.d.peers.Cluster()
	switch {
	case t.followsCluster(): // the node has served nobody since that removal
		return ""
	case former != "" && present != "" && !present.Restored(): // it brings the files of an unrelated cluster
		return files.changedAfter(time.Time{})
	}
	return files.changedAfter(files.removed) // release 0.5.0 may have served a later tenant, or an operator copied files
}

// afterCrash takes the place of open in a restarted daemon, whose agent has to end the workers that have survived.
func (t *tenantRemovals) afterCrash(ctx context.Context) error {
	defer t.lock()()
	if t.registry == nil || t.d.child.Restarts() == 0 {
		return nil
	}
	missed, err := t.awaitMissed(ctx)
	if err == nil && len(missed) > 0 {
		err = t.d.agent.AwaitRecovery(ctx)
	}
	if err != nil {
		return err
	}
	return t.applyWhileRunning(ctx, missed)
}

// catchUp applies the removals that a running node has missed. A dead node calls it before it registers again.
func (t *tenantRemovals) catchUp(ctx context.Context) error {
	select {
	case <-t.d.agentOpen:
	default:
		return nil // the start applies them
	}
	defer t.lock()()
	if t.registry == nil {
		return nil
	}
	missed, err := t.missed(ctx)
	if err != nil {
		return err
	}
	if err = t.applyWhileRunning(ctx, missed); err != nil {
		logf("%v", err)
	}
	return err
}

// applyWhileRunning leaves a tenant suspended on this node if its removal fails.
func (t *tenantRemovals) applyWhileRunning(ctx context.Context, missed map[yr.Tenant]time.Time) error {
	for tenant, at := range missed {
		t.registry.SuspendHere(tenant)
		files := tenantFiles{d: t.d, tenant: tenant, removed: at}
		err := files.endWork(ctx)
		if err == nil {
			err = files.remove(ctx)
		}
		if err != nil {
			return errNotRemoved(tenant, err)
		}
		if err := t.save(map[yr.Tenant]time.Time{tenant: at}); err != nil {
			return err
		}
		t.registry.SuspendHere("")
	}
	t.noteCaughtUp()
	return nil
}

// checkSoon is called when any tenant's record changes, as it does at the end of a removal. That removal may not have
// asked this node, if the node was just registering again.
func (t *tenantRemovals) checkSoon() {
	select {
	case t.changed <- struct{}{}:
	default:
	}
}

func (t *tenantRemovals) followChanges() {
	ctx, cancel := context.WithCancel(context.Background())
	t.d.closers = append(t.d.closers, closer{"removals of tenants", func(context.Context) error { cancel(); return nil }})
	received := func(signal <-chan struct{}) bool {
		select {
		case <-signal:
		case <-ctx.Done():
		}
		return ctx.Err() == nil
	}
	t.d.running.Go(func() {
		for received(t.d.agentOpen) && received(t.changed) {
			if t.catchUp(ctx) != nil && retry.Sleep(ctx, time.Second) {
				t.checkSoon()
			}
		}
	})
}
