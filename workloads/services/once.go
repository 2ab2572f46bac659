package services

// Commands that run once. The lock of their worker alone keeps two copies apart. The rest of this file decides which
// copy gets the lock: that of a trial, or that of the registered release.

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"yr/pkg/durable"
	"yr/pkg/retry"
	core "yr/pkg/yr"
	"yr/workloads/appspec"
	"yr/workloads/pool"
)

const (
	// Both prefixes are followed by a URN, and their records expire.
	lockPrefix      = "services/once/locks/"     // see pool.Worker.Lock
	displacedPrefix = "services/once/displaced/" // the revision whose copies a trial has stopped
	displacedTTL    = 10 * time.Second

	turnInterval = 200 * time.Millisecond
	// displaceTimeout exceeds the time for which a lost node can keep a lock.
	displaceTimeout = core.MaxPreStopTimeout*time.Second + 2*pool.LockTTL
)

// CheckOnce refuses a service that runs once if some node would ignore that.
func (s *Services) CheckOnce(f *core.Function) error {
	if !f.Service.Once || s.opt.Member.Require == nil {
		return nil
	}
	return s.opt.Member.Require("a service that runs once", "0.5")
}

// startTrialAlone is like startTrial. If f or its running release runs once, it stops the running copies first.
func (s *Services) startTrialAlone(ctx context.Context, f core.Function) (found loadResult, warning string, err error) {
	u, _ := core.ParseURN(f.URN)
	running := s.opt.Registry.Get(u)
	f.Service = f.Service.WithDefaults()
	runsOnce := f.Service.Once || running != nil && running.Service.Once
	if !runsOnce && !s.isLocked(ctx, &f) {
		return s.startTrial(ctx, f)
	}
	if running != nil {
		if _, err := s.inspect(ctx, f); err != nil { // installs the packages while the old copy still runs
			return found, "", err
		}
		stopRenewing, markErr := s.markDisplaced(ctx, running)
		if markErr != nil {
			return found, "", markErr
		}
		defer func() {
			stopRenewing()
			if err != nil && f.Application == "" { // an application has to restore its files first
				s.unmarkDisplaced(&f)
			}
		}()
	}
	if err := s.newRevision(&f).displaceCopies(ctx); err != nil {
		return found, "", err
	}
	return s.startTrial(ctx, f)
}

// isLocked also finds the copy of a release that is being undone, and so is not registered.
func (s *Services) isLocked(ctx context.Context, f *core.Function) bool {
	ctx, cancel := context.WithTimeout(ctx, recordsTimeout)
	defer cancel()
	return s.newRevision(f).isBlockedBy(ctx, lockPrefix+f.URN, "")
}

// markDisplaced keeps the owner from starting copies of a release, until displacedTTL after stopRenewing.
func (s *Services) markDisplaced(ctx context.Context, f *core.Function) (stopRenewing func(), _ error) {
	ctx, cancel := context.WithCancel(ctx)
	mark := func() error {
		ctx, cancel := context.WithTimeout(ctx, recordsTimeout)
		defer cancel()
		write := durable.Write{Key: displacedPrefix + f.URN, Value: []byte(f.Revision), TTL: displacedTTL}
		_, err := s.opt.Records.Apply(ctx, durable.Txn{Do: []durable.Write{write}})
		return core.Wrap("stop the running copy", core.Communication, err)
	}
	if err := mark(); err != nil {
		cancel()
		return nil, err
	}
	var renewing sync.WaitGroup
	renewing.Go(func() {
		for retry.Sleep(ctx, displacedTTL/5) {
			_ = mark() // the next round tries again
		}
	})
	return func() {
		cancel()
		renewing.Wait()
	}, nil
}

func (s *Services) unmarkDisplaced(f *core.Function) {
	ctx, cancel := context.WithTimeout(s.ctx, recordsTimeout)
	defer cancel()
	_ = durable.Delete(ctx, s.opt.Records, displacedPrefix+f.URN) // on failure, the record expires
}

// displaceCopies stops the instances of all releases of the function, and waits until its lock is free.
func (rev *revision) displaceCopies(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, displaceTimeout)
	defer cancel()
	workers := rev.s.opt.Workers
	for {
		copies, findErr := workers.Find(ctx, rev.group())
		holder, locked, lockErr := workers.LockedBy(ctx, lockPrefix+rev.f.URN)
		if locked {
			copies = append(copies, holder)
		}
		copies = slices.DeleteFunc(copies, func(r pool.Record) bool { return workers.Displace(ctx, r) })
		if len(copies) == 0 && !locked && errors.Join(findErr, lockErr) == nil {
			return nil
		}
		if !retry.Sleep(ctx, reconcileInterval) {
			return InitFailed.Errorf("%s runs once, and its running copy is not known to have stopped; "+
				"see `yr health`, and try again", rev.f.URN)
		}
	}
}

// lock gets the permission to start the command of a service that runs once.
func (rev *revision) lock(ctx context.Context, h *host) error {
	if !rev.f.Service.Once {
		return nil
	}
	if err := h.Lock(ctx, lockPrefix+rev.f.URN); err != nil {
		return InitFailed.Errorf("%s runs once, and did not get its turn: %s; try again", rev.f.URN, core.Reason(err))
	}
	return nil
}

// adoptOrStart waits until the instance may run, and returns its ready host.
func (in *instance) adoptOrStart(ctx context.Context, spec pool.Spec) (*host, error) {
	h, hasTurn := in.tryTurn(ctx, spec)
	for ; !hasTurn; h, hasTurn = in.tryTurn(ctx, spec) {
		if !retry.Sleep(ctx, turnInterval) {
			return nil, ctx.Err()
		}
		if s := in.revision.s; spec.Term == 0 { // the records were unavailable, and adoption needs a term
			if owner := s.owners.Cached(in.queue.v.urn.Draft()); owner.Node == s.opt.Member.Node {
				spec.Term = owner.Term
			}
		}
	}
	if h != nil {
		return h, nil
	}
	h, err := in.revision.create(ctx, spec)
	if err != nil {
		return nil, err
	}
	if err := in.lock(ctx, h); err != nil {
		h.Stop(ctx)
		return nil, err
	}
	return in.revision.prepare(ctx, h, "start")
}

// tryTurn adopts an instance, or reports whether a new one may start.
// It also holds back a release without once, while the trial of a release with once replaces it.
func (in *instance) tryTurn(ctx context.Context, spec pool.Spec) (adopted *host, hasTurn bool) {
	rev, timeout := in.revision, in.revision.s.findTimeout()
	if rev.f.Service.Once {
		timeout = recordsTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if rev.isBlockedBy(ctx, displacedPrefix+rev.f.URN, rev.f.Revision) {
		return nil, false
	}
	if h := rev.adopt(ctx, spec); h != nil {
		return h, true
	}
	isFree := len(in.drainingCopies()) > 0 || !rev.isBlockedBy(ctx, lockPrefix+rev.f.URN, "")
	return nil, isFree && !rev.awaitsRelease(ctx)
}

// awaitsRelease reports whether a copy that runs once would find the files of an unfinished release.
func (rev *revision) awaitsRelease(ctx context.Context) bool {
	u, _ := core.ParseURN(rev.f.URN)
	intent := appspec.IntentsPrefix + string(u.Tenant) + "/" + rev.f.Application
	return rev.f.Service.Once && rev.f.Application != "" && rev.isBlockedBy(ctx, intent, "")
}

// isBlockedBy reports whether a record exists, and has the value unless that is empty. While the records are
// unavailable, only a service that runs once is blocked.
func (rev *revision) isBlockedBy(ctx context.Context, key, value string) bool {
	r, found, err := rev.s.opt.Records.Get(ctx, key)
	if err != nil {
		return rev.f.Service.Once
	}
	return found && (value == "" || value == string(r.Value))
}

// drainingCopies returns the copies on draining nodes that have to stop before this instance starts.
func (in *instance) drainingCopies() []*instance {
	if !in.revision.f.Service.Once {
		return nil
	}
	in.revision.s.mu.Lock()
	defer in.revision.s.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(in.queue.Ready), func(old *instance) bool { return !old.Draining() })
}

// lock stops a copy on a draining node, now that its successor h has a place and its packages, and locks h.
func (in *instance) lock(ctx context.Context, h *host) error {
	rev := in.revision
	for _, old := range in.drainingCopies() {
		rev.s.workload.Do(old.Retire)
		if err := rev.displaceCopies(ctx); err != nil {
			return err
		}
	}
	if err := rev.lock(ctx, h); err != nil || !rev.f.Service.Once {
		return err
	}
	// A trial writes its mark and then reads the lock, so at least one side sees the other.
	ctx, cancel := context.WithTimeout(ctx, recordsTimeout)
	defer cancel()
	if rev.isBlockedBy(ctx, displacedPrefix+rev.f.URN, rev.f.Revision) || rev.awaitsRelease(ctx) {
		return Lost.Errorf("an instance of %s was stopped for a release", rev.f.URN)
	}
	return nil
}
