package home

import (
	"math"

	"yr/workloads/tasks"
)

// atOnce bounds what one turn of the loop does on its own account, so that requests come between.
const atOnce = 200

// fireDue looks at invocations whose time has come. All homes have theirs in one order, and pass over the others'.
func (h *Home) fireDue() {
	if h.now < timeIn(h.nextDue) {
		return
	}
	page := h.page(duePrefix, h.nextDue, atOnce)
	h.nextDue = dueAt(math.MaxInt64)
	for i, r := range page.Records {
		last := page.More && i == len(page.Records)-1
		if !last && h.isForeign(idIn(r.Key)) {
			continue
		}
		if last || timeIn(r.Key) > h.now {
			h.nextDue = min(h.nextDue, r.Key)
			return
		}
		switch v := h.load(idIn(r.Key)); {
		case v == nil:
			h.reserve()
			h.remove(r.Key)
		case v.Cancelled != 0 && v.Children:
			h.cancelChildren(v)
		case v.Ended != 0 && v.Awaited:
			h.tellWaiters(v)
		default:
			h.change(v, timePasses)
		}
	}
}

// cancelChildren reaches some of them; the parent stays due until none is left.
func (h *Home) cancelChildren(parent *tasks.Invocation) {
	page := h.page(childrenOf(parent.ID), "", atOnce)
	for _, r := range page.Records {
		h.tell(idIn(r.Key), cancelled)
		h.reserve()
		h.remove(r.Key)
	}
	h.change(parent, func(v *tasks.Invocation) { v.Children = page.More })
}

// fireSchedules starts an invocation and moves its schedule on in one transaction.
func (h *Home) fireSchedules() {
	h.correctSchedules()
	for _, p := range h.projects {
		for _, s := range p.Schedules {
			if s.Next > h.now {
				continue
			}
			q := h.queues[s.Queue]
			next, err := s.After(h.now)
			if err != nil { // this master may lack the time zone
				h.opt.Log.Warn().Err(err).Str("function", q.f.Name).Msg("the next time of a schedule is not known; it is tried in a day")
				next.Next = h.now.Add(86400)
			}
			if last := h.load(s.Last); !q.f.Policy.NoOverlap || last == nil || last.Ended != 0 {
				next.Last = h.begin(q, tasks.Invocation{}).ID
			}
			h.schedule(q.f, next)
		}
	}
}

// correctEvery is how often schedules are checked against the clock. A jump in either direction is checked at once.
const correctEvery tasks.Seconds = 10

// correctSchedules brings back the schedules that a wrong clock, of this master or an earlier one, has moved into the future.
func (h *Home) correctSchedules() {
	if h.now >= h.corrected && h.now < h.corrected.Add(correctEvery) {
		return
	}
	h.corrected = h.now
	for _, p := range h.projects {
		for _, s := range p.Schedules {
			if next, changed := s.Corrected(h.now); changed {
				f := h.queues[s.Queue].f
				h.opt.Log.Warn().Str("function", f.Name).Time("was", s.Next.Time()).Msg("a clock was ahead; the schedule goes on from now")
				h.reserve()
				h.schedule(f, next)
			}
		}
	}
}
