package instances

import (
	"cmp"
	"context"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"yr/agent/calls"
	"yr/agent/loop"
	"yr/agent/peers"
	"yr/agent/workers"
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// When its home is drained, a durable instance gets another one. Its worker stops as in move.go, and the next home
// creates it from its record. Its unanswered calls are known not to have run, so their senders resend them there.

// handOverRetry is the delay before a next home is asked again.
const handOverRetry = 20 * time.Millisecond

// SetDraining records whether this node is being drained.
func (t *Table) SetDraining(draining bool) { t.draining = draining }

// Drain starts to move the instances that can get another home.
func (t *Table) Drain() {
	for _, in := range t.instances {
		if in.changesHome() {
			in.beginMove()
		}
	}
}

// DrainBlockers yields the instances whose home is this node.
func (t *Table) DrainBlockers(yield func(yr.Remainder) bool) {
	for _, in := range t.instances {
		blocker := yr.Remainder{What: "instance " + in.label() + " (" + workers.ShortName(in.class) + ")"}
		if !in.stopping() {
			blocker.Reason = cmp.Or(in.pinnedBecause(), in.move.Reason)
		}
		if !yield(blocker) {
			return
		}
	}
}

func (in *Instance) changesHome() bool { return in.table.draining && in.pinnedBecause() == "" }

// pinnedBecause returns why the instance cannot get another home, or "".
func (in *Instance) pinnedBecause() string {
	switch o := in.options; {
	case in.move.home != "":
		return ""
	case o.GetPlacement() != "" && in.class == yr.SandboxClass:
		return "it is stopped once its commands are done, or after a minute, and keeps its files"
	case o.GetPlacement() != "" && o.GetDetached():
		return "it runs a job, which does not move; wait for its end, or stop it"
	case o.GetPlacement() != "":
		return "it ends when its attempts, requests and sessions have, and another node has room for what is still needed"
	case in.record == nil || o.GetGroup() != "":
		return "it was made on this node, and only a detached one with " + in.restartOption() + " gets another home; end it, or wait for its end"
	case !in.job.Ended() && in.job.Home() == nil:
		return "it moves when the program that made it here has ended"
	}
	for s := range in.watchers {
		if s.Peer != nil && !s.Peer.Greeted() {
			return "node " + string(s.Peer.Node) + " uses it, and does not answer yet"
		}
	}
	return ""
}

// handOver asks the next home to take an instance that has no worker.
func (in *Instance) handOver() {
	if in.record == nil || in.state != yr.StateSuspend { // it has ended
		return
	}
	home := in.table.opt.Peers.Connect(in.move.home)
	if !home.Greeted() { // its daemon is being restarted
		in.table.loop.After(10*handOverRetry, in.checkHandOver)
		return
	}
	record := proto.CloneOf(in.record)
	if in.job.Ended() {
		record.Job.Home = ""
	}
	home.Request(wire.HandOver, &wirepb.HandOver{Instance: record}, &wirepb.HandedOver{}, func(error) { in.checkHandOver() })
}

// checkHandOver lets the record decide whether the handover has happened.
func (in *Instance) checkHandOver() {
	t := in.table
	alive := slices.Contains(t.opt.Peers.Staying(), in.move.home) // before the read: a node that is gone writes no record
	t.loop.Go(func(ctx context.Context) {
		record, err := t.readRecord(ctx, in.id)
		t.loop.Do(func() {
			switch {
			case in.record == nil || in.state != yr.StateSuspend:
			case err == nil && yr.Node(record.GetNode()) != t.loop.Node:
				in.leaveHome()
			case err == nil && !alive:
				in.move.home, in.restarts, in.moves = "", in.restarts+1, in.moves+1
				t.enqueue(in)
			default:
				t.loop.After(handOverRetry, in.handOver)
			}
		})
	})
}

// TakeOver makes this node the home of a drained peer's instance. done runs when the instance runs or has ended.
func (t *Table) TakeOver(record *wirepb.KeptInstance, done func()) error {
	id, err := yr.ParseID(string(record.GetCreate().GetInstanceId()))
	if err != nil {
		return yr.Wrap("adopt instance", yr.FrameMalformed, err)
	}
	driverTag, _ := yr.ParseTag(record.GetJob().GetHome()) // zero if the job has ended
	t.opt.Peers.Resolve(driverTag, func(driver *peers.Peer, _ error) {
		switch in := t.instances[id]; {
		case in != nil:
			in.writeRecord(yr.Node(record.GetNode()))
		case t.loop.Recovering() || t.loop.ShuttingDown(): // the peer will ask again
		case driver != nil:
			err = t.createFromRecord(id, record, t.opt.Jobs.Mirror(driver, record.GetJob()), 1)
		default:
			err = t.createFromRecord(id, record, t.opt.Jobs.Driverless(record.GetJob()), 1)
		}
		if err != nil {
			t.loop.Log.Error().Err(err).Stringer("instance", id).Msg("an instance of a drained node could not be made")
		}
		t.whenSettled(id, done)
	})
	return nil
}

// whenSettled waits until an instance runs or has ended, its record is written, and its state's references are borrowed.
func (t *Table) whenSettled(id yr.ID, done func()) {
	in := t.instances[id]
	if in == nil {
		t.opt.Objects.AfterBorrows(done)
		return
	}
	if in.state != yr.StateRunning && !in.state.Ended() {
		t.loop.After(loop.TickBusy, func() { t.whenSettled(id, done) })
		return
	}
	t.loop.Serial(in.job.Tenant, func(context.Context) { t.loop.Do(func() { t.opt.Objects.AfterBorrows(done) }) })
}

// leaveHome replaces an instance that has a new home by a proxy.
func (in *Instance) leaveHome() {
	t := in.table
	t.remove(in)
	in.record, in.name.record = nil, nil
	in.releaseName()
	in.releaseConstructor()
	in.endMove()
	in.rehomed, in.aliasOf = true, t.proxyByRecord(in.id, in.job)
	for s := range in.watchers {
		if in.Redirects(s) {
			in.redirect(s)
		} else {
			in.aliasOf.watch(s)
		}
	}
	in.watchers = nil
	var results []yr.ID
	for c := range in.queue.all.InOrder {
		if s := c.Caller(); s != nil && in.Redirects(s) {
			results = append(results, c.ReturnToSender()...)
		}
	}
	in.transferCalls(in.aliasOf)
	for _, id := range results {
		if t.opt.Objects.Get(id) != nil { // another call on this node waits for it
			t.opt.Objects.Borrow(id)
		}
	}
	in.job.TryFinish()
	t.opt.Capacity.ReportSoon()
}

// Redirects reports whether the session is a peer that will resend its calls to the instance's new home.
func (in *Instance) Redirects(s *calls.Caller) bool {
	return in.rehomed && s.Peer != nil && s.Peer.Greeted()
}

// redirect informs a peer of the move, after the results of the calls that have run.
func (in *Instance) redirect(s *calls.Caller) {
	in.table.opt.Objects.AfterBorrows(func() { s.Send(wire.Instance, 0, &wirepb.InstanceEvent{InstanceId: in.id[:], Moved: true}) })
	reportEnd(s)
}
