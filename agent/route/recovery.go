package route

import (
	"maps"
	"os"
	"slices"
	"time"

	"yr/agent/jobs"
	"yr/agent/launch"
	"yr/pkg/yr"
)

// A restarted daemon has its shared memory and nothing else. Each owner rebuilds its state from the processes and peers
// that have survived. This file decides when that is over.

// RecoveryTimeout is how long processes and peers may take to come back.
const RecoveryTimeout = 5 * time.Second

type recovery struct {
	deadline time.Time
	drivers  map[yr.ID]int // the sessions that were not resumed, and their pids; 0 for a process that shares no memory

	awaitsGroups bool // the records of detached resource groups have not been read
}

// Recover tells a router, before Open, that it takes over from one that crashed:
// which workers still run, which sessions were connected from which pids, and with which other nodes
// it had to do.
func (r *Router) Recover(survivors []launch.Survivor, sessions map[yr.ID]int, nodes []yr.Node) {
	defer r.loop.View().Unlock()
	r.recovery = recovery{r.loop.Now().Add(RecoveryTimeout), sessions, r.opt.Keeper != nil}
	r.loop.BeginRecovery()
	r.peers.Await(nodes)
	r.objects.BeginRecovery()
	r.calls.BeginRecovery()
	r.workers.BeginRecovery(survivors)
}

// announced is called when a resumed session has sent all that it holds.
func (s *Session) announced() {
	s.caller.Resumed()
	s.r.loop.Wake()
	if s.worker != nil {
		s.worker.Announced()
	}
}

func (r *Router) tickRecovery() {
	late := !r.loop.Now().Before(r.recovery.deadline)
	if !r.loop.Recovering() || !late && !r.processesBack() {
		return
	}
	r.peers.SendOwedResyncs()
	resynced := len(r.peers.Awaited()) == 0 && !r.objects.Admitting() // a repeated result must not count as lost
	lacksGroups := r.recovery.awaitsGroups && r.workers.LacksBundles()
	if late || resynced && !lacksGroups {
		r.calls.FailLostResults()
		r.loop.EndRecovery(r.reconcile)
	}
}

func (r *Router) processesBack() bool {
	for _, s := range r.sessions {
		if s.caller.Resuming {
			return false
		}
	}
	return r.workers.Awaited()+len(r.recovery.drivers) == 0
}

// reconcile gives up what has not come back.
func (r *Router) reconcile() {
	for _, node := range r.peers.Awaited() {
		r.opt.Log.Warn().Str("node", string(node)).Msg("a node did not come back in time after the restart of this node's daemon")
	}
	r.opt.Log.Info().Int("lost_workers", r.workers.Awaited()).Int("lost_drivers", len(r.recovery.drivers)).Msg("recovered from a restart")
	r.calls.EndRecovery(r.workers.EndRecovery()) // first, because the next steps can deliver calls
	r.capacity.EndRecovery()
	// A session in the daemon's own process has ended with the previous daemon.
	mapsNothing := func(pid int) bool { return pid == 0 || pid == os.Getpid() }
	r.objects.EndRecovery(slices.DeleteFunc(slices.Collect(maps.Values(r.recovery.drivers)), mapsNothing))
	r.instances.EndRecovery()
	for j := range r.jobs.All() {
		if j.Ended() { // some of its workers and peers may have come back only after its end
			const reason = "its job has ended"
			r.workers.EndJob(j, reason)
			j.EndOnPeers(reason)
			r.instances.EndJob(j, reason)
			j.TryFinish()
		} else if j.Count(jobs.Driver) == 0 && j.Home() == nil {
			r.endJob(j, "its driver did not come back after a restart of the node's daemon")
		}
	}
}
