package sandboxes

// What a node does by itself: it follows the activity of its running sandboxes, removes the disks of deleted ones, and
// stores the files of all during a drain.

import (
	"context"
	"sync/atomic"
	"time"

	"yr/pkg/retry"
	core "yr/pkg/yr"
	"yr/sdk/go/yr"
	"yr/workloads/sandboxes/guest"
)

const (
	maintainInterval = time.Second
	checkInterval    = time.Minute     // between two comparisons of a disk with its record
	recheckInterval  = 5 * time.Second // after a failure
	closeTimeout     = 10 * time.Second
	drainGrace       = time.Minute // for a busy sandbox to finish its commands
)

// run is one instance of a sandbox.
type run struct {
	record   record // as of the start
	instance *yr.Instance
	cancel   context.CancelFunc // ends the supervision
	quiet    atomic.Bool        // the guest has no request, and does not compute
	// How the instance has ended. The slot's lock guards these.
	state, reason string
}

func (r *run) packet(activity guest.Activity) guest.Packet {
	return guest.Packet{Activity: activity, IdleSeconds: r.record.Spec.IdleTimeout.Seconds()}
}

func (o *operation) supervise(instance *yr.Instance) {
	ctx, cancel := context.WithCancel(o.all.ctx)
	current, activities := &run{record: *o.r, instance: instance, cancel: cancel}, make(chan guest.Activity)
	o.current.Store(current)
	o.all.running.Go(func() { current.watch(ctx, activities) })
	o.all.running.Go(func() { o.all.follow(ctx, current, activities) })
}

// watch reports each change of the guest's activity.
func (r *run) watch(ctx context.Context, activities chan<- guest.Activity) {
	for known := guest.Busy; retry.Sleep(ctx, retryPause); {
		reply, err := call(ctx, r.instance, guest.Watch, r.packet(known))
		if err != nil {
			retry.Sleep(ctx, maintainInterval)
			continue
		}
		known = reply.Activity
		select {
		case activities <- known:
		case <-ctx.Done():
		}
	}
}

// follow lends the CPU of a waiting sandbox, offers all resources of an empty one, and pauses an expired one.
func (s *Sandboxes) follow(ctx context.Context, current *run, activities <-chan guest.Activity) {
	agent := s.opt.Agent
	id, _ := core.ParseID(current.instance.ID())
	defer agent.Offer(id, nil)
	stop := func(expected guest.Activity, state, reason string) {
		s.operateLogged(s.ctx, ownerName(current.record.Tenant, current.record.ID), func(o *operation) error {
			if o.current.Load() != current {
				return nil
			}
			if err := o.stop(expected, state, reason); err != nil {
				return err
			}
			return o.copyIfIdle()
		})
		retry.Sleep(ctx, retryPause) // returns at once if the sandbox was stopped
	}
	for activity := guest.Busy; ctx.Err() == nil; {
		var again <-chan time.Time
		wanted := make(chan struct{})
		current.quiet.Store(activity != guest.Busy)
		agent.LendCPU(id, activity != guest.Busy)
		agent.Offer(id, nil)
		switch activity {
		case guest.Empty:
			agent.Offer(id, func() { close(wanted) })
		case guest.Expired:
			stop(guest.Expired, Paused, current.record.idleReason())
			again = time.After(recheckInterval)
		}
		select {
		case activity = <-activities:
		case <-wanted:
			stop(guest.Empty, Standby, reclaimedReason)
		case <-current.instance.Done():
			stop(guest.Busy, Failed, "its instance has ended")
		case <-again:
		case <-ctx.Done():
		}
	}
}

func (s *Sandboxes) operateLogged(ctx context.Context, owner string, do func(*operation) error) {
	if err := s.operate(ctx, owner, do); err != nil && s.ctx.Err() == nil {
		s.opt.Log.Warn().Err(err).Str("sandbox", owner).Msg("the state of a sandbox could not be updated yet")
	}
}

func (s *Sandboxes) maintain() {
	for {
		for _, owner := range s.due() {
			s.operateLogged(s.ctx, owner, func(o *operation) error {
				if !o.isHere() {
					return nil
				}
				if !s.opt.Draining() {
					return o.copyIfIdle()
				}
				if err := o.stop(guest.Busy, Standby, "node "+string(s.opt.Node)+" was drained"); err != nil {
					return err
				}
				return o.storeCopy(s.ctx)
			})
		}
		if !retry.SleepUntilTick(s.ctx, maintainInterval) {
			return
		}
	}
}

// due lists the sandboxes to check now.
func (s *Sandboxes) due() (owners []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.opt.Draining() {
		s.drainBegan = time.Time{}
	} else if s.drainBegan.IsZero() {
		s.drainBegan = time.Now()
	}
	for owner, sl := range s.local {
		mustLeave := !s.drainBegan.IsZero() && !sl.copied.Load() && sl.lastError == ""
		if current := sl.current.Load(); mustLeave && current != nil && !current.quiet.Load() && time.Since(s.drainBegan) < drainGrace {
			continue
		}
		if sl.users == 0 && (mustLeave || time.Now().After(sl.checkAt)) {
			owners = append(owners, owner)
		}
	}
	return owners
}

// DrainBlockers lists the sandboxes whose files only this node has.
func (s *Sandboxes) DrainBlockers() (blockers []core.Remainder) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for owner, sl := range s.local {
		if !sl.copied.Load() {
			blockers = append(blockers, core.Remainder{What: "the files of sandbox " + owner, Reason: sl.lastError})
		}
	}
	return blockers
}

// stopForShutdown may fail, as when the masters are gone. The node then ends the container, and the disk stays.
func (s *Sandboxes) stopForShutdown(ctx context.Context, owner string) {
	if s.runningHere(owner) != nil {
		s.operateLogged(ctx, owner, func(o *operation) error {
			return o.stop(guest.Busy, Standby, "node "+string(s.opt.Node)+" was stopped")
		})
	}
}
