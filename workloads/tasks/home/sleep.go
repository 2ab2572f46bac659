package home

import (
	"cmp"
	"slices"

	"yr/workloads/tasks"
)

// What wakes a sleeping attempt, besides its time: events, and the ends of other tasks.

// sleep takes an attempt from its worker. What it waits for may have come since the worker looked.
func (h *Home) sleep(v *tasks.Invocation, s *tasks.Sleep) {
	come := slices.ContainsFunc(s.Events, func(e tasks.Event) bool { return h.sent(v.ID, e.Name) > e.Number })
	missing := 0
	for _, ids := range s.Tasks {
		n := h.await(v.ID, ids)
		come, missing = come || n == 0, min(cmp.Or(missing, n), n)
	}
	h.change(h.load(v.ID), func(v *tasks.Invocation) {
		if v.Sleep(s, missing, h.now); come {
			v.Wake()
		}
	})
}

// await has a waiter told of the ends of invocations, and returns how many are to come.
func (h *Home) await(waiter tasks.ID, ids []tasks.ID) (missing int) {
	for _, id := range slices.Compact(slices.Sorted(slices.Values(ids))) {
		if v := h.peek(id); v != nil && v.Ended == 0 {
			missing++
			h.reserve()
			h.tell(id, hasWaiters)
			h.put(waitersOf(id)+string(waiter), nil)
		}
	}
	return missing
}

// tellWaiters reaches some of those that wait for one that has ended; it stays due until none is left.
func (h *Home) tellWaiters(ended *tasks.Invocation) {
	more := h.tellSomeWaiters(ended.ID)
	h.change(ended, func(v *tasks.Invocation) { v.Awaited = more })
}

func (h *Home) tellSomeWaiters(id tasks.ID) (more bool) {
	page := h.page(waitersOf(id), "", atOnce)
	for _, r := range page.Records {
		h.tell(idIn(r.Key), oneEnded)
		h.reserve()
		h.remove(r.Key)
	}
	return page.More
}
