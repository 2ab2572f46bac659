package route

import "time"

// Hold keeps the router from doing anything until release is called.
func (r *Router) Hold() (release func()) { return r.loop.View().Unlock }

// Successors returns the pairs of tags that this node sends to new peers.
func (r *Router) Successors() []string { return read(r, r.objects.Successors) }

// SkewClock makes the router's clock wrong by a constant offset.
func (r *Router) SkewClock(offset time.Duration) {
	defer r.Hold()()
	r.loop.Clock = func() time.Time { return time.Now().Add(offset) }
}
