package functions

// Hosts returns the host names of all sites, in no order.
func (r *Registry) Hosts() (hosts []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, f := range r.sites {
		hosts = append(hosts, f.Hosts...)
	}
	return hosts
}
