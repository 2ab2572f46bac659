package route

// Hold keeps the router from doing anything until release is called.
func (r *Router) Hold() (release func()) { return r.loop.View().Unlock }
