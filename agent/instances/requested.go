package instances

// A move that `yr move` or rebalancing has requested. It takes the steps of move.go once, and keeps the home.

import (
	"cmp"
	"time"

	"yr/pkg/yr"
)

// MoveProgress reports whether a move has ended, and how. It needs the lock.
type MoveProgress func() (moved yr.Move, ended bool, err error)

// immovableBecause returns why no move of the instance can be requested now, or "".
func (in *Instance) immovableBecause() string {
	switch o := in.options; {
	case o.GetPlacement() != "":
		return "it belongs to a service, task, actor class or job, which places its own workers; drain its node instead"
	case o.GetResourceGroup() != "" || o.GetGroup() != "":
		return "it was placed as part of a group; create the group again"
	case !in.restartable():
		return "it cannot be restarted; create it with " + in.restartOption()
	case in.constructor == nil:
		return "its constructor's arguments were lost in a crash of the daemon; create it again"
	case in.state != yr.StateRunning || in.worker == nil || in.table.loop.Recovering():
		return "it is not running now; see `yr why " + in.id.String() + "`"
	case in.upgrade != nil:
		return "it is being upgraded; try again"
	case in.move.inFlight || in.move.next != nil:
		return "it is being moved already"
	}
	return ""
}

// RequestMove starts to move an instance to a node, or to any other node if to is empty. If its running calls do not
// end within maxPause, it stays.
func (t *Table) RequestMove(id yr.ID, to yr.Node, maxPause time.Duration) (MoveProgress, error) {
	in := t.instances[id]
	if in == nil {
		return nil, yr.E("move "+id.String(), yr.InstanceNotFound, "there is no such instance; see `yr list instances`")
	}
	if obstacle := in.immovableBecause(); obstacle != "" {
		return nil, in.errorf(yr.ParamInvalid, "%s", obstacle)
	}
	old, from := in.worker, in.view().Node
	if to == from {
		return func() (yr.Move, bool, error) { return yr.Move{Instance: id, From: from, To: to}, true, nil }, nil
	}
	next := owner{in}.NewWorker()
	next.Avoid, next.Only = []yr.Node{from}, to
	in.move.Reason = ""
	in.planMove(next, func(obstacle string) {
		in.move.Reason = obstacle
		if obstacle == "" {
			in.pause(next, maxPause)
		}
	})
	return func() (none yr.Move, ended bool, err error) {
		switch {
		case in.rehomed:
			return none, true, in.errorf(yr.Interrupted, "a drain has moved it meanwhile; see `yr list instances`")
		case in.stopping():
			return none, true, in.errorf(yr.InstanceExited, "it has ended: %s", in.reason)
		case in.move.inFlight || in.move.next != nil || in.state != yr.StateRunning:
			return none, false, nil
		case in.worker == old:
			why := cmp.Or(in.move.Reason, "its worker did not respond; try again")
			return none, true, in.errorf(yr.ResourceNotEnough, "it stays on node %s, because %s", from, why)
		}
		now := in.view().Node
		if now == from || now != cmp.Or(to, now) {
			err = in.errorf(yr.ResourceNotEnough, "the chosen node did not start it, so it runs on node %s", now)
		}
		return yr.Move{Instance: id, From: from, To: now}, true, err
	}, nil
}
