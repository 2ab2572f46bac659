package pool

// Stops chosen workers of this node, whichever daemons hold them.

import (
	"context"
	"time"

	"yr/pkg/retry"
	core "yr/pkg/yr"
)

// admit registers a start before it asks Options.Admit, so that Evict finds every worker that was admitted.
func (sv *supervisor) admit(ctx context.Context, s *Spec, cancel context.CancelFunc) error {
	sv.starting.Store(s, cancel)
	if sv.opt.Admit == nil {
		return nil
	}
	return sv.opt.Admit(ctx, s)
}

// Evict returns when this node has no chosen worker. Their holders get grace to finish the running work and stop them.
// Options.Admit must already refuse new ones.
func (ws *Workers) Evict(ctx context.Context, grace time.Duration, chosen func(core.Tenant, map[string]string) bool) error {
	for begun := time.Now(); ws.supervisor.evict(chosen, time.Since(begun) >= grace); {
		if !retry.Sleep(ctx, checkInterval/5) {
			return core.Wrap("stop the workers", core.GetTimeout, ctx.Err())
		}
	}
	return nil
}

func (sv *supervisor) evict(chosen func(core.Tenant, map[string]string) bool, force bool) (anyLeft bool) {
	for spec, cancel := range sv.starting.Range {
		if s := spec.(*Spec); chosen(s.Tenant, s.Env) {
			anyLeft = true
			if force {
				cancel.(context.CancelFunc)()
			}
		}
	}
	sv.mu.Lock()
	defer sv.mu.Unlock()
	for _, w := range sv.workers {
		if chosen(w.tenant, w.env) {
			anyLeft, w.evicted = true, true
			if force || w.holder == "" {
				w.beginStop()
			}
		}
	}
	sv.notify()
	return anyLeft
}
