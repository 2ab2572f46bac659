package keys

// A replicated key is written only when the slot map has its group, so that its loss can be reported. The writer's node
// asks the leader for that: at the first write of a group, and again after slots have begun anew.

import (
	"cmp"
	"slices"
	"time"

	"yr/pkg/yr"
)

// groupRetry is the time, in ms, between attempts to record the group of restored keys.
const groupRetry = 1000

// Groups is the leader's record of the groups of replicated keys.
type Groups interface {
	// ChangeGroups never waits. done is called later, with the version of a map that has the change.
	ChangeGroups(change yr.KeyGroupChange, done func(version uint64, err error))
}

// groupState is what a node has asked the leader about groups.
type groupState struct {
	leader   Groups
	requests []*groupRequest      // that wait for their map
	restored map[yr.KeyGroup]bool // see recordRestored
}

type groupRequest struct {
	version uint64 // of the map that has the change
	finish  func(error)
}

// isRecorded reports whether the loss of a replicated key would be reported.
//
// hot: every replicated key that is written.
func (e *env) isRecorded(key []byte, slot yr.Slot) bool {
	use, ok := e.groupUse(key)
	return e.cluster == nil || ok && e.seats.isMember && use.Until >= e.seats.slots.Born[slot]
}

// NeedsGroups reports whether a write must wait for the leader, as SetWithSecondHolder does.
func (n *Node) NeedsGroups(s *Set) bool { return len(n.missingGroups(s)) > 0 }

// missingGroups returns the names for one request to the leader.
//
// hot: every replicated write.
func (n *Node) missingGroups(s *Set) (names []string) {
	if s.Mode != yr.Replicated {
		return nil
	}
	for i := 0; i < len(s.Writes) && len(names) < yr.MaxKeyGroups; i++ {
		key := s.Writes[i].Key
		if n.isRecorded(n.key(s.Tenant, key)) || yr.CheckKey(key) != nil {
			continue
		}
		if name := string(yr.KeyGroupName(key)); !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}

// awaitGroups reports whether a write must wait for the leader. If so, it later calls either retry or fail.
func (n *Node) awaitGroups(s *Set, retry func(), fail func(error)) bool {
	names := n.missingGroups(s)
	if len(names) == 0 {
		return false
	}
	n.changeGroups(yr.KeyGroupChange{Tenant: s.Tenant, Names: names}, s.Deadline, func(err error) {
		if err == nil {
			retry()
			return
		}
		fail(yr.E("write a replicated key", yr.Unavailable, "nothing was changed, because the leader must first record "+
			"that there are replicated keys with such names: %s; see `yr health`, and try again", yr.Reason(err)))
	})
	return true
}

// awaitGroupOf is awaitGroups for an update, whose slices must stay valid until done is called.
func (n *Node) awaitGroupOf(u *Update, done func(Updated, error)) bool {
	if u.Mode != yr.Replicated || n.isRecorded(n.key(u.Tenant, u.Key)) {
		return false
	}
	s := &Set{Tenant: u.Tenant, Mode: u.Mode, Deadline: u.Deadline, Writes: []Write{{Key: u.Key}}}
	began := n.clock
	retry := func() {
		if u.Attempt.Age > 0 {
			u.Attempt.Age += n.clock.Sub(began)
		}
		n.Update(u, done)
	}
	return n.awaitGroups(s, retry, func(err error) { done(Updated{}, err) })
}

// AcceptLoss lets the tenant's replicated keys that were lost until now count as missing. done is called once.
func (n *Node) AcceptLoss(tenant yr.Tenant, deadline time.Time, done func(error)) {
	if n.cluster == nil {
		done(nil)
		return
	}
	n.turn()
	n.changeGroups(yr.KeyGroupChange{Tenant: tenant, AcceptLoss: true}, deadline, func(err error) {
		if err != nil {
			err = yr.E("accept the loss of keys", yr.Unavailable,
				"the leader has not confirmed it: %s; see `yr health`, and try again", yr.Reason(err))
		}
		done(err)
	})
}

// recordRestored records the group of a key that has entered a new slot without a write (persist.go).
func (n *Node) recordRestored(full []byte) {
	tenant, key := splitName(full)
	group := yr.KeyGroup{Tenant: tenant, Name: string(yr.KeyGroupName(key))}
	if !n.groups.restored[group] {
		n.groups.restored[group] = true
		n.recordGroup(group)
	}
}

func (n *Node) recordGroup(group yr.KeyGroup) {
	n.changeGroups(yr.KeyGroupChange{Tenant: group.Tenant, Names: []string{group.Name}}, time.Time{}, func(err error) {
		if err != nil {
			n.late.add(n.now+groupRetry, func() { n.recordGroup(group) })
		} else {
			delete(n.groups.restored, group)
		}
	})
}

// changeGroups calls done once: when this node is a member of a map with the change, or at the deadline.
func (n *Node) changeGroups(change yr.KeyGroupChange, deadline time.Time, done func(error)) {
	change.Tenant = cmp.Or(change.Tenant, yr.DefaultTenant)
	if !deadline.After(n.clock) {
		deadline = n.clock.Add(Patience)
	}
	g, r := &n.groups, &groupRequest{version: never}
	timedOut := yr.E("", yr.DeadlineExceeded, "no leader has responded in time")
	timeout := n.late.add(n.millis(deadline), func() { r.finish(timedOut) })
	r.finish = func(err error) {
		i := slices.Index(g.requests, r)
		if i < 0 {
			return
		}
		g.requests = slices.Delete(g.requests, i, i+1)
		n.late.remove(timeout)
		if !n.clock.Before(deadline) { // a write must not begin after its deadline
			err = timedOut
		}
		n.then(func() { done(err) })
	}
	g.requests = append(g.requests, r)
	g.leader.ChangeGroups(change, func(version uint64, err error) {
		n.turn()
		r.version = version
		if err != nil {
			r.finish(err)
		}
		n.finishGroupRequests()
		n.settle()
	})
}

func (n *Node) finishGroupRequests() {
	for _, r := range slices.Clone(n.groups.requests) {
		if n.seats.isMember && r.version <= n.seats.version() {
			r.finish(nil)
		}
	}
}
