package home

import (
	"crypto/rand"
	"fmt"

	"yr/pkg/durable"
	"yr/workloads/tasks"
)

// What one invocation does to another: at once if both have one home, else by a letter in the records. A letter is
// written with the change that causes it, and removed with the change that it causes. Their order does not matter.

// letter is such an effect. Its text is stored.
type letter string

const (
	hasChildren letter = "children" // they are under childrenOf
	hasWaiters  letter = "waiters"  // they are under waitersOf
	cancelled   letter = "cancel"   // with its parent
	oneEnded    letter = "ended"    // of those that it sleeps for
)

func lettersTo(s Share) string { return fmt.Sprintf("%s%d/", letterPrefix, s) }

// send adds a letter to the batch, if the invocation has another home.
func (h *Home) send(id tasks.ID, l letter) bool {
	to, other := h.elsewhere(id.Queue())
	if other {
		h.put(lettersTo(to)+rand.Text()+string(id), encode(l))
	}
	return other
}

// tell has a letter take effect on an invocation of any home.
func (h *Home) tell(id tasks.ID, l letter) {
	if h.send(id, l) {
		return
	}
	switch v := h.load(id); {
	case v == nil && (l == hasChildren || l == hasWaiters): // it was removed while the letter was on its way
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

// readLetters lasts as long as the home.
func (h *Home) readLetters() {
	h.opt.Follow(h.life, lettersTo(h.share), func(letters []durable.Record) {
		if len(letters) == 0 {
			return
		}
		done := make(chan struct{})
		h.post(func() {
			for _, r := range letters {
				var l letter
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
