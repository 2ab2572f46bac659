package daemon

// What a master does about a stalled disk. Its voter detects the stall and withdraws from the records (pkg/durable).
// The daemon then gives up the leadership of the registry and its workloads. Nothing here may touch the disk.

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"yr/pkg/durable/engine"
	"yr/pkg/retry"
	"yr/pkg/yr"
)

// longStall is when a master stops being ready and hands over its workloads, which costs more than an election.
const longStall = 5 * time.Second

// stallState is the daemon's part of the handling of stalls.
type stallState struct {
	syncs       prometheus.Histogram // nil on an agent
	handingOver atomic.Bool          // this master takes no work, because of its disk

	mu       sync.Mutex // protects draining, and orders the calls of Member.SetDraining
	draining bool       // the leader has asked for a drain
}

func (s *stallState) newSyncObserver() func(time.Duration) {
	s.syncs = prometheus.NewHistogram(prometheus.HistogramOpts{
		Name: "yr_records_sync_duration_seconds", Help: "How long this master's disk takes to write and sync the log of the records.",
		Buckets: []float64{0.0001, 0.00025, 0.001, 0.0025, 0.01, 0.025, 0.1, 0.25, 0.5, 1, 2, 5, 15},
	})
	return func(took time.Duration) { s.syncs.Observe(took.Seconds()) }
}

func (d *Daemon) diskState() engine.DiskState {
	if voter := d.ownVoter(); voter != nil {
		return voter.Disk()
	}
	return engine.DiskState{}
}

// followStalls runs on a master until ctx ends.
func (d *Daemon) followStalls(ctx context.Context) {
	select {
	case <-d.agentOpen:
	case <-ctx.Done():
	}
	for ctx.Err() == nil {
		changed := leadership{d.masters}.Changes()
		if d.diskState().Withdrawn {
			d.standAside(ctx)
			continue
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}

// standAside returns when the voter has returned.
func (d *Daemon) standAside(ctx context.Context) {
	const checkInterval = 250 * time.Millisecond
	defer d.setHandingOver(false)
	for disk := d.diskState(); disk.Withdrawn && ctx.Err() == nil; disk = d.diskState() {
		if disk.Stalled >= longStall {
			d.setHandingOver(true)
		}
		if etcd := d.masters.cluster.Member(); etcd != nil {
			etcd.GiveUpLeadership(ctx)
		}
		retry.Sleep(ctx, checkInterval)
	}
}

func (d *Daemon) setHandingOver(on bool) {
	s := &d.stall
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.handingOver.Swap(on) == on {
		return
	}
	d.client.Kick()
	if d.owner != nil {
		d.owner.SetDraining(s.draining || on)
	}
}

// drainWorkloads passes the leader's drain on to the workloads, which also drain during a long stall.
func (d *Daemon) drainWorkloads(draining bool) {
	s := &d.stall
	s.mu.Lock()
	defer s.mu.Unlock()
	s.draining = draining
	d.owner.SetDraining(draining || s.handingOver.Load())
}

// stallFinding returns nil unless the disk is stalled.
func (d *Daemon) stallFinding() *yr.Finding {
	disk := d.diskState()
	if disk.Stalled == 0 || disk.Stalled < longStall && !disk.Withdrawn {
		return nil
	}
	effect := "no majority of other masters can take over, so durable writes wait"
	if disk.Withdrawn {
		effect = "the other masters have taken over"
	}
	return &yr.Finding{
		Check: "disk", Problem: true,
		Found: fmt.Sprintf("the disk of %s is stalled: a write has not finished for %v; %s",
			d.plan.Settings.DataDir, disk.Stalled.Round(time.Second), effect),
		Advice: "check the volume and the kernel's log (dmesg); this master continues by itself when the disk responds",
	}
}
