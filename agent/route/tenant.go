package route

import "yr/pkg/yr"

// Whose things are. The gateway asks this before it shows something to a tenant's token.

// TenantOf returns the tenant of a call, instance, worker or object that this node has; empty if it has none.
func (r *Router) TenantOf(id yr.ID) yr.Tenant {
	r.mu.Lock()
	defer r.mu.Unlock()
	var j *job
	if c := r.calls.Get(id); c != nil {
		j = c.job
	} else if in := r.instances[id]; in != nil {
		j = in.job
	} else if w := r.workers[id]; w != nil {
		j = w.job
	} else if n := r.names.Get(id); n != nil {
		j = r.jobs[n.Job()]
	}
	if j == nil {
		return ""
	}
	return j.tenant
}

// TenantOfJob does the same for a job.
func (r *Router) TenantOfJob(id yr.Job) yr.Tenant {
	r.mu.Lock()
	defer r.mu.Unlock()
	if j := r.jobs[id]; j != nil {
		return j.tenant
	}
	return ""
}
