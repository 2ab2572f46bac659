package route

// Hold keeps the router from doing anything until release is called.
func (r *Router) Hold() (release func()) { return r.loop.View().Unlock }

// Successors returns the pairs of tags that this node sends to new peers.
func (r *Router) Successors() []string { return read(r, r.objects.Successors) }
