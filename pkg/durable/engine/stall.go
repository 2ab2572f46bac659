package engine

// Detects a disk that has stopped answering. Raft sends heartbeats without touching the disk, so a leader with such a
// disk would lead for ever and commit nothing. Raft cannot be asked to step down either: its loop waits for the disk.
// So the voter withdraws: it closes its connections, and the others elect a leader as after a partition.
//
// Nothing on the way from the detection to the withdrawal may touch the disk.

import (
	"context"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	"golang.org/x/sys/unix"

	"yr/pkg/durable"
	"yr/pkg/retry"
)

const (
	// stallAfter is when a sync is overdue. With an election it is shorter than the leases of the other nodes.
	stallAfter = 2 * time.Second
	// Waiting is counted in checks, so that the time for which the whole process was paused does not count.
	stallCheckInterval = 250 * time.Millisecond
	// probeInterval is how often a voter whose log is idle tries its disk.
	probeInterval = 2 * time.Second
	// healthyWithin is the time in which another voter must sync and respond to count as healthy.
	healthyWithin = time.Second
)

// DiskState describes a voter's disk. The zero value is a disk that works.
type DiskState struct {
	Stalled   time.Duration // how long an overdue sync has taken so far
	Withdrawn bool          // the voter takes no part in the group, because the others can work without it
}

// Disk returns the state of this voter's disk. It never blocks.
func (g *Group) Disk() DiskState {
	return DiskState{Stalled: time.Duration(g.stalled.Load()), Withdrawn: g.withdrawn.Load()}
}

// stallError refuses a write that could only queue up behind a stalled disk. It returns nil if the disk works.
func (g *Group) stallError() error {
	if g.leading.Load() == nil || g.retrier.isWaiting() {
		return nil // the caller gets a better error: who leads, or that the disk is full
	}
	if stalled := g.Disk().Stalled; stalled > 0 {
		return detail(durable.ErrUnavailable, "the disk of %s on master %s has not finished a write for %v; repair that disk",
			g.options.Dir, g.options.Node, stalled.Round(time.Second))
	}
	return nil
}

// syncTimer times the synced writes of one goroutine.
type syncTimer struct {
	observe func(time.Duration) // may be nil
	steps   atomic.Uint64       // counts beginnings and ends, so it is odd during a write

	// Owned by watchDisk.
	seen   uint64 // steps at the previous check
	waited time.Duration
}

// hot: once for each batch of the log.
func (t *syncTimer) begin() time.Time {
	t.steps.Add(1)
	return time.Now()
}

func (t *syncTimer) end(began time.Time) {
	t.steps.Add(1)
	if t.observe != nil {
		t.observe(time.Since(began))
	}
}

// check returns how long the current write has taken, given the time since the previous check.
func (t *syncTimer) check(elapsed time.Duration) time.Duration {
	t.waited += elapsed
	if steps := t.steps.Load(); steps != t.seen || steps%2 == 0 {
		t.seen, t.waited = steps, 0
	}
	return t.waited
}

// probeIdleDisk finds a stall while nothing is written, because the registry and the daemon use the same disk.
func (g *Group) probeIdleDisk() {
	for steps := uint64(0); retry.SleepUntilTick(g.life, probeInterval); steps = g.log.syncs.steps.Load() {
		if g.log.syncs.steps.Load() == steps {
			began := g.probes.begin()
			_ = g.probe() // a disk that reports an error is not stalled
			g.probes.end(began)
		}
	}
}

// probe overwrites and syncs one byte of the lock file.
func (g *Group) probe() error {
	if err := g.options.Fault.check("sync", g.lock.Name()); err != nil {
		return err
	}
	if _, err := g.lock.WriteAt([]byte{0}, 0); err != nil {
		return err
	}
	return unix.Fdatasync(int(g.lock.Fd()))
}

// diskWorks answers another voter whose own disk is stalled.
func (g *Group) diskWorks() bool { return g.stalled.Load() == 0 && g.probe() == nil }

// watchDisk runs as long as the voter.
func (g *Group) watchDisk() {
	for retry.SleepUntilTick(g.life, stallCheckInterval) {
		stalled, withdrawn := g.checkStall(stallCheckInterval), g.withdrawn.Load()
		switch {
		case stalled && !withdrawn:
			// If the others are no better off, withdrawing would only cost the cluster its reads and its leader.
			asked := time.Now()
			replaceable := g.othersHaveHealthyMajority()
			if g.checkStall(min(time.Since(asked), healthyWithin)) && replaceable {
				g.setWithdrawn(true)
				g.options.Log.Error().Str("dir", g.options.Dir).Msg("records: the disk is stalled, so this voter withdraws")
			}
		case withdrawn && !stalled && g.raft.State() != raft.Leader: // a term that was given up is never continued
			g.setWithdrawn(false)
			g.options.Log.Info().Str("dir", g.options.Dir).Msg("records: the disk works again, so this voter returns")
		}
	}
}

// checkStall updates g.stalled, and reports whether a sync is overdue.
func (g *Group) checkStall(elapsed time.Duration) bool {
	waited := max(g.log.syncs.check(elapsed), g.probes.check(elapsed))
	if waited < stallAfter {
		waited = 0
	}
	g.stalled.Store(int64(waited))
	return waited > 0
}

func (g *Group) setWithdrawn(withdrawn bool) {
	g.withdrawn.Store(withdrawn)
	g.streams.setDisconnected(withdrawn)
	if withdrawn {
		g.stepDown()
	}
	g.changed()
}

func (g *Group) othersHaveHealthyMajority() bool {
	members, _ := g.Members() // none if the voter has ended
	ctx, cancel := context.WithTimeout(g.life, healthyWithin)
	defer cancel()
	var (
		asking  sync.WaitGroup
		voters  int64
		healthy atomic.Int64
	)
	for _, m := range members {
		if !m.Voter {
			continue
		}
		voters++
		asking.Go(func() {
			if m.Node != g.options.Node && g.streams.hasWorkingDisk(ctx, m.Address) {
				healthy.Add(1)
			}
		})
	}
	asking.Wait()
	return healthy.Load() > voters/2
}

// hasWorkingDisk asks another voter to try its disk.
func (s *streams) hasWorkingDisk(ctx context.Context, address string) bool {
	conn, done, err := s.exchange(ctx, address, forDisk)
	if err != nil {
		return false
	}
	defer done()
	var status [1]byte
	_, err = io.ReadFull(conn, status[:])
	return err == nil && status[0] == statusOK
}

// setDisconnected closes all connections with other voters and refuses new ones, or admits them again.
func (s *streams) setDisconnected(disconnected bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.disconnected = disconnected
	if disconnected {
		for conn := range s.conns {
			_ = conn.Close()
		}
	}
}
