package sandboxes

// What a node does with the sandboxes whose disks it has. One operation at a time runs for each sandbox, and each begins
// by bringing the node in line with the record. That also repairs whatever a crash has interrupted.

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"yr/pkg/durable"
	core "yr/pkg/yr"
	"yr/sdk/go/yr"
	"yr/workloads/sandboxes/guest"
)

// slot is a node's state of one sandbox.
type slot struct {
	lock    chan struct{}       // full during an operation
	disks   map[string]bool     // their names; guarded by lock
	known   bool                // current is the only instance on this node; guarded by lock
	current atomic.Pointer[run] // nil: no instance is known; set under lock
	// unrecorded is the last instance, until its end is in the record. It is guarded by lock.
	unrecorded *run
	copied     atomic.Bool // the records have all files
	refusedAt  time.Time   // when they last had no room for the copy of an idle pause; guarded by lock

	// Sandboxes.mu guards these.
	users     int       // operations that run or wait
	checkAt   time.Time // of the next comparison with the record
	lastError string    // of that comparison
	interrupt func()    // ends the copy of an idle pause; may be nil
}

// slotOf needs mu once the Sandboxes are open.
func (s *Sandboxes) slotOf(owner string) *slot {
	if s.local[owner] == nil {
		s.local[owner] = &slot{lock: make(chan struct{}, 1), disks: map[string]bool{}}
	}
	return s.local[owner]
}

func (s *Sandboxes) owners() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Keys(s.local))
}

// runningHere returns the record of a sandbox that runs on this node, or nil.
func (s *Sandboxes) runningHere(owner string) *record {
	s.mu.Lock()
	defer s.mu.Unlock()
	if sl := s.local[owner]; sl != nil {
		if current := sl.current.Load(); current != nil {
			return &current.record
		}
	}
	return nil
}

// operation has a sandbox to itself on this node.
type operation struct {
	Service
	*slot
	id string
	r  *record // nil: the sandbox does not exist
}

func (s *Sandboxes) operate(ctx context.Context, owner string, do func(*operation) error) (err error) {
	tenant, id := splitOwner(owner)
	o := &operation{Service: Service{all: s, tenant: tenant}, id: id}
	if o.client, err = s.opt.Client(ctx, o.tenant); err != nil {
		return err
	}
	s.mu.Lock()
	o.slot = s.slotOf(owner)
	o.users++
	if o.interrupt != nil {
		o.interrupt()
	}
	s.mu.Unlock()
	defer func() { s.finish(owner, o, err) }()
	select {
	case o.lock <- struct{}{}:
		defer func() { <-o.lock }()
	case <-ctx.Done():
		return core.Wrap("wait for another operation on sandbox "+o.id, core.DeadlineExceeded, ctx.Err())
	}
	if err := o.reconcile(ctx); err != nil {
		return err
	}
	o.copied.Store(!o.isHere() || o.r.Copy != nil)
	if err := do(o); err != nil {
		return err
	}
	o.copied.Store(!o.isHere() || o.r.Copy != nil)
	return nil
}

// finish plans the next check of a sandbox, or forgets a sandbox that has nothing on this node.
func (s *Sandboxes) finish(owner string, o *operation, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	o.checkAt, o.lastError = time.Now().Add(checkInterval), ""
	switch code, r := core.CodeOf(err), o.r; {
	case code == core.ResourceNotEnough: // a refused start must not delay a drain
	case code == core.DiskFull: // each attempt would fill the masters' disk again
		o.lastError = core.Reason(err)
	case err != nil:
		o.checkAt, o.lastError = time.Now().Add(recheckInterval), core.Reason(err)
	case r != nil && r.State != Running && !r.Expires.IsZero() && r.Expires.Before(o.checkAt):
		o.checkAt = r.Expires
	}
	o.users--
	if o.users == 0 && len(o.disks) == 0 {
		delete(s.local, owner)
	}
}

func (s *Sandboxes) handle(ctx context.Context, q *request) (r *record, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.ctx, cancel)()
	err = s.operate(ctx, ownerName(q.Tenant, q.ID), func(o *operation) (err error) {
		switch {
		case q.Op == opCheck:
		case o.r == nil && q.New == nil:
			err = notFound(q.ID)
		case q.Op == opStart:
			err = o.start(ctx, q)
		case !o.isHere():
			err = o.errNotHere()
		case q.Op == opPause:
			err = o.pause(ctx, q.TTL)
		case q.Op == opCopy:
			err = o.storeCopy(ctx)
		case q.Op == opSnapshot:
			r = &record{}
			r.Copy, err = o.snapshot(ctx)
		default:
			err = core.E("sandbox", core.VersionMismatch, "node %s cannot %s; upgrade it", s.opt.Node, q.Op)
		}
		r = cmp.Or(r, o.r)
		return err
	})
	return r, err
}

func (o *operation) isHere() bool { return o.r != nil && o.disks[o.r.Disk] }

// diskMissing identifies an error of errNotHere that has come from another node.
const diskMissing = "its disk is missing from the data directory"

func (o *operation) errNotHere() error {
	if o.r.Node != o.all.opt.Node {
		return errChanged
	}
	return core.E("sandbox "+o.id, core.DiskFailed,
		"%s of node %s; restore that directory, or delete the sandbox", diskMissing, o.r.Node)
}

// reconcile reads the record, removes what the record does not name, and records the end of an instance.
func (o *operation) reconcile(ctx context.Context) (err error) {
	if o.r, err = o.read(ctx, o.id); err != nil {
		return err
	}
	shouldRun := o.isHere() && o.r.State == Running
	if current := o.current.Load(); current != nil && (!shouldRun || current.instance.Err() != nil) {
		if err := o.terminate(ctx, current); err != nil {
			return err
		}
	}
	if o.current.Load() == nil && len(o.disks) > 0 {
		if err := o.findInstance(ctx, shouldRun); err != nil {
			return err
		}
	}
	hadDisk := len(o.disks) > 0
	for name := range o.disks {
		if o.r == nil || name != o.r.Disk {
			if err := o.removeDisk(name); err != nil {
				return err
			}
		}
	}
	if o.r == nil && hadDisk {
		o.trim(o.id)
	}
	if o.isHere() {
		_ = o.all.opt.Disks.Claim(o.r.Disk, o.all.opt.Cluster) // on failure, a deletion sets the disk aside
	}
	if shouldRun && o.current.Load() == nil {
		return o.recordEnd(ctx)
	}
	if !o.isHere() {
		return nil
	}
	isRenamed, isRestored := o.r.Node != o.all.opt.Node, o.r.Earlier != nil && o.r.Cluster != o.all.opt.Cluster
	if isRenamed || isRestored {
		o.r.Node, o.r.Cluster = o.all.opt.Node, o.all.opt.Cluster
		o.r.renewIfOverdue(time.Now())
		return o.write(ctx, o.r)
	}
	return nil
}

// findInstance adopts or ends the instances that an earlier daemon, or an interrupted start, has left on this node.
func (o *operation) findInstance(ctx context.Context, shouldRun bool) error {
	if o.known {
		return nil
	}
	if err := o.all.opt.Agent.AwaitRecovery(ctx); err != nil {
		return err
	}
	for _, v := range o.all.opt.Agent.Instances() {
		if v.Class != core.SandboxClass || v.Tenant != o.tenant || v.Name != o.id || cmp.Or(v.Node, o.all.opt.Node) != o.all.opt.Node {
			continue
		}
		instance, err := o.client.InstanceWithID(core.SandboxLanguage, v.ID.String())
		if err != nil {
			return err
		}
		if shouldRun && instance.ID() == o.r.Instance {
			o.supervise(instance)
		} else if err := terminate(ctx, instance); err != nil {
			return err
		}
	}
	o.known = true
	return nil
}

func (o *operation) removeDisk(name string) error {
	dir, err := o.all.opt.Disks.SetAside(name, o.all.opt.Cluster)
	if dir != "" {
		o.all.opt.Log.Warn().Str("sandbox", o.id).Str("dir", dir).Msg("the disk of an unknown sandbox was set aside")
	} else if err == nil {
		err = o.all.opt.Disks.Remove(name)
	}
	if err == nil {
		delete(o.disks, name)
	}
	return err
}

func (s Service) instanceOptions(r *record) yr.InvokeOptions {
	spec := r.pinnedSpec()
	spec.Container.Disk = r.Disk
	memory, env := cmp.Or(spec.MemoryLimit, spec.Memory), map[string]string{}
	maps.Copy(env, spec.Env)
	env[guest.TicketVariable], env[guest.MemoryVariable] = s.sign(r), fmt.Sprint(memory)
	if r.Disk != "" {
		env[guest.KeptVariable] = "1"
	}
	if r.State == Failed || r.State == Standby && r.Reason != reclaimedReason {
		env[guest.InterruptedVariable] = r.Reason
	}
	return yr.InvokeOptions{
		Name: r.ID, Namespace: namespace, Detached: true, Concurrency: maxCalls, Unordered: true, Grace: time.Second,
		CPU: spec.CPU, Memory: spec.Memory, EnvVars: env,
		RuntimeEnv: map[string]any{
			"image": spec.Image, "container": spec.Container, "cpu_limit": cmp.Or(spec.CPULimit, spec.CPU), "mem_limit": memory,
		},
	}
}

// start makes the sandbox run on this node. No command runs before the record names the instance.
func (o *operation) start(ctx context.Context, q *request) (err error) {
	node, next := o.all.opt.Node, *cmp.Or(o.r, q.New)
	switch {
	case o.current.Load() != nil:
		return nil
	case o.all.stopping.Load() || o.all.opt.Draining():
		return noRoom("node " + string(node) + " is being drained or stopped")
	case o.r != nil && !o.isHere() && o.r.Copy == nil:
		return o.errNotHere()
	}
	if q.Options != nil {
		next.Spec.adopt(q.Options)
	}
	o.copied.Store(false)
	instance, err := o.launch(ctx, &next, q)
	if err != nil {
		if o.r == nil || next.Disk != o.r.Disk {
			_ = o.removeDisk(next.Disk) // or the next check does
		}
		return err
	}
	next.State, next.Reason, next.Since, next.Instance = Running, "", time.Now(), instance.ID()
	if next.Copy != nil && next.Copy.Stream != nil {
		next.Earlier = next.Copy
	}
	next.Node, next.Cluster, next.Digest, next.Copy = node, o.all.opt.Cluster, o.all.opt.Disks.Image(next.Disk), nil
	if err := o.write(o.all.ctx, &next); err != nil {
		_ = o.reconcile(o.all.ctx) // ends the instance, unless the write was applied after all
		return err
	}
	previous := o.r
	if previous != nil && previous.Copy != nil {
		o.all.running.Go(func() { o.discard(ctx, previous.Copy) })
	}
	o.r, o.known = &next, true
	o.supervise(instance)
	err = (&Sandbox{ID: o.id, instance: instance}).startEntrypoint(ctx, next.Spec)
	if err != nil && previous == nil && o.apply(o.all.ctx, o.all.opt.Records, o.r, durable.Write{Delete: true}) == nil {
		_ = o.reconcile(o.all.ctx) // or the next check does
	}
	return err
}

// launch creates an instance, and first a disk with the files of r.Copy if this node has none.
func (o *operation) launch(ctx context.Context, r *record, q *request) (_ *yr.Instance, err error) {
	disks, from := o.all.opt.Disks, r.Copy
	if o.isHere() {
		from = nil
	} else {
		if r.Disk, err = disks.Create(ownerName(o.tenant, o.id), r.Spec.Container.DiskMB, r.Spec.ReserveDisk); err != nil {
			return nil, err
		}
		o.disks[r.Disk] = true
	}
	if err := disks.Claim(r.Disk, o.all.opt.Cluster); err != nil {
		return nil, err
	}
	if from != nil && from.Format != 0 {
		if err := disks.Import(ctx, r.Disk, func(w io.Writer) error { return o.readArchive(ctx, from, w) }); err != nil {
			return nil, core.Wrap("restore the files of sandbox "+o.id, core.DiskFailed, err)
		}
	}
	options := o.instanceOptions(r)
	options.Placement, options.ScheduleTimeout, o.known = q.Placement, q.Wait, false
	instance, err := o.createInstance(ctx, r.pinnedSpec(), options)
	if core.CodeOf(err) == core.InstanceDuplicated {
		return nil, errChanged
	} else if err != nil || from == nil {
		return instance, err
	}
	if err = o.restoreLegacy(ctx, &Sandbox{ID: o.id, instance: instance}, from); err == nil {
		err = disks.Sync(r.Disk) // the record is about to name this disk
	}
	if err != nil {
		_ = terminate(o.all.ctx, instance)
	}
	return instance, err
}

// createInstance falls back on the stored image if the registry or the archive no longer has the image.
func (o *operation) createInstance(ctx context.Context, spec Spec, options yr.InvokeOptions) (*yr.Instance, error) {
	guests, digest := o.client.ClassIn(core.SandboxLanguage, module, class), spec.digest()
	instance, failure := guests.With(options).Create(ctx)
	if code := core.CodeOf(failure); digest == "" || code != core.UserCodeLoad && code != core.ParamInvalid {
		return instance, failure
	}
	if found, err := o.restoreImage(ctx, digest); !found {
		return nil, cmp.Or(err, failure)
	}
	defer o.all.opt.Images.Release(digest)
	options.RuntimeEnv["image"] = "stored@" + digest // the cache finds a digest under any name
	return guests.With(options).Create(ctx)
}

func (b *Sandbox) startEntrypoint(ctx context.Context, spec Spec) error {
	if !spec.Entrypoint {
		return nil
	}
	return b.Invoke(ctx, "entrypoint.start", nil, &struct{}{})
}

// stop ends the instance, unless it has become more active than expected.
func (o *operation) stop(expected guest.Activity, state, reason string) error {
	current := o.current.Load()
	if current == nil {
		return nil
	}
	ctx := o.all.ctx // a sealed guest must end, also if the requester gives up
	sealing, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	reply, err := call(sealing, current.instance, guest.Seal, current.packet(expected))
	if err == nil && !reply.EOF && expected != guest.Busy {
		return nil
	}
	current.state, current.reason = state, reason
	if err := o.terminate(ctx, current); err != nil {
		return err
	}
	return o.recordEnd(ctx)
}

func terminate(ctx context.Context, instance *yr.Instance) error {
	if err := instance.Terminate(ctx); core.CodeOf(err) != core.InstanceNotFound {
		return err
	}
	return nil
}

func (o *operation) terminate(ctx context.Context, current *run) error {
	if why := current.instance.Err(); why != nil && current.state == "" {
		current.state, current.reason = Failed, fmt.Sprintf("%.500s", strings.ReplaceAll(core.Reason(why), "\x00", ""))
	}
	if err := terminate(ctx, current.instance); err != nil {
		return err
	}
	current.cancel()
	o.current.Store(nil)
	o.unrecorded = current
	return nil
}

func (o *operation) recordEnd(ctx context.Context) error {
	state, reason := Standby, "node "+string(o.all.opt.Node)+" was restarted"
	if last := o.unrecorded; last != nil && last.state != "" {
		state, reason = last.state, last.reason
	}
	if err := o.all.opt.Disks.Sync(o.r.Disk); err != nil {
		state, reason = Failed, "its disk could not be written: "+err.Error()
	}
	o.r.Node, o.r.Cluster = o.all.opt.Node, o.all.opt.Cluster
	o.r.stop(state, reason, time.Now(), o.all.opt.Retention)
	err := o.write(ctx, o.r)
	if err == nil {
		o.unrecorded = nil
	}
	return err
}

func (o *operation) pause(ctx context.Context, ttl time.Duration) error {
	const reason = "its owner has paused it"
	if err := o.stop(guest.Busy, Paused, reason); err != nil {
		return err
	}
	replaced := o.r.Copy // it expires at another time
	o.r.State, o.r.Reason, o.r.Expires, o.r.Copy = Paused, reason, time.Now().Add(min(ttl, durable.MaxTTL)), nil
	if err := o.storeCopy(ctx); err != nil {
		return core.E("pause "+o.id, core.CodeOf(err), "its processes have ended, and its files are still on node %s, "+
			"where the next request resumes it. But no copy could be stored for other nodes: %v", o.r.Node, err)
	}
	o.discard(ctx, replaced)
	return nil
}
