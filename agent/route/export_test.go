package route

// Hold keeps the router from doing anything until release is called.
func (r *Router) Hold() (release func()) {
	r.mu.Lock()
	return r.mu.Unlock
}
