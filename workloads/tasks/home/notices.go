package home

import (
	"crypto/rand"
	"fmt"

	"yr/pkg/durable"
	"yr/workloads/tasks"
)

// What one invocation does to another: at once if both have one home, else by a notice in the records. A notice is
// written with the change that causes it, and removed with the change that it causes. Their order does not matter.

// notice is such an effect. Its text is stored.
type notice string

const (
	hasChildren notice = "children" // they are under childrenOf
	hasWaiters  notice = "waiters"  // they are under waitersOf
	cancelled   notice = "cancel"   // with its parent
	oneEnded    notice = "ended"    // of those that it sleeps for
)

func noticesTo(s Share) string { return fmt.Sprintf("%s%d/", noticePrefix, s) }

// send adds a notice to the batch, if the invocation has another home.
func (h *Home) send(id tasks.ID, l notice) bool {
	to, other := h.elsewhere(id.Queue())
	if other {
		h.put(noticesTo(to)+rand.Text()+string(id), encode(l))
	}
	return other
}

// tell has a notice take effect on an invocation of any home.
func (h *Home) tell(id tasks.ID, l notice) {
	if h.send(id, l) {
		return
	}
	switch v := h.load(id); {
	case v == nil && (l == hasChildren || l == hasWaiters): // it was removed while the notice was on its way
		for h.tellSomeWaiters(id) {
			continue
		}
		h.removeAll(extrasOf(id))
	case v == nil:
	case l == hasChildren && !v.Children:
		h.change(v, func(v *tasks.Invocation) { v.Children, v.Extras = true, true })
	case l == hasWaiters && !v.Awaited:
		h.change(v, func(v *tasks.Invocation) { v.Awaited, v.Extras = true, true })
	case l == cancelled && v.Ended == 0:
		h.change(v, h.cancel)
	case l == oneEnded && v.Missing > 0:
		h.change(v, (*tasks.Invocation).Miss)
	}
}

// readNotices lasts as long as the home.
func (h *Home) readNotices() {
	h.opt.Follow(h.life, noticesTo(h.share), func(notices []durable.Record) {
		if len(notices) == 0 {
			return
		}
		done := make(chan struct{})
		h.post(func() {
			for _, r := range notices {
				var l notice
				if h.check(decode(r, &l)) {
					h.tell(idIn(r.Key), l)
				}
				h.reserve()
				h.remove(r.Key)
			}
			h.then(func() { close(done) })
		})
		select {
		case <-done:
		case <-h.life.Done():
		}
	})
}
