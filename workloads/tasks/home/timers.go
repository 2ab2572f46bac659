package home

import (
	"math"
	"strconv"

	"yr/workloads/tasks"
)

// atOnce bounds what one turn of the loop does on its own account, so that requests come between.
const atOnce = 200

// fireDue looks at invocations whose time has come.
func (h *Home) fireDue() {
	if h.now < h.nextDue {
		return
	}
	page := h.page(duePrefix, duePrefix+sortable(h.nextDue), atOnce)
	h.nextDue = math.MaxInt64
	for i, r := range page.Records {
		at, _ := strconv.ParseInt(r.Key[len(duePrefix):len(r.Key)-idLen], 16, 64)
		if due := tasks.Time(at); due > h.now || i == atOnce-1 {
			h.nextDue = min(h.nextDue, due)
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
		if child := h.load(idIn(r.Key)); child != nil && child.Ended == 0 {
			h.change(child, h.cancel)
		}
		h.reserve()
		h.remove(r.Key)
	}
	h.change(parent, func(v *tasks.Invocation) { v.Children = page.More })
}

// fireSchedules starts an invocation and moves its schedule on in one transaction.
func (h *Home) fireSchedules() {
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
			h.begin(q, tasks.Invocation{})
			h.schedule(q.f, next)
		}
	}
}
