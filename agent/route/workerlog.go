package route

import "yr/pkg/yr"

// The daemon logs no calls. After its restart, a call that no worker reports has not begun, provided that every
// worker reports. So it logs the workers, on whatever node, to which it may have sent calls of functions.

// WorkerLog keeps a set of workers over a restart of the daemon. Its methods are called under the router's lock.
type WorkerLog interface {
	Add(worker yr.ID, job yr.Job)
	Remove(worker yr.ID, job yr.Job)
	Workers() map[yr.ID]yr.Job
}

func (r *Router) logWorker(w *worker) {
	if w.pool != nil && r.opt.WorkerLog != nil {
		r.opt.WorkerLog.Add(w.id, w.job.id)
	}
}

func (r *Router) unlogWorker(w *worker) {
	if w.pool != nil && w.everJoined && r.opt.WorkerLog != nil {
		r.opt.WorkerLog.Remove(w.id, w.job.id)
	}
}

// failUnknown runs at the end of a restart. If a worker of a job has not reported, any call of that job that no
// other worker has reported may have run there. Such a call spends a retry or fails.
func (r *Router) failUnknown(unreported map[yr.ID]yr.Job) {
	lost := make(map[yr.Job]yr.ID)
	for worker, job := range unreported {
		lost[job] = worker
		r.opt.WorkerLog.Remove(worker, job)
	}
	for c := range r.calls.Values() {
		if !c.resent || c.fn == nil || c.state == callRunning {
			continue
		}
		switch worker, unknown := lost[c.job.id]; {
		case !unknown:
		case c.retries > 0:
			c.retries--
			c.attempt++
		default:
			r.fail(c, yr.E("call "+c.name(), yr.Communication,
				"it may or may not have run: the node's daemon was restarted, and worker %s was lost meanwhile; set retry_times if it may run twice", worker))
		}
	}
}
