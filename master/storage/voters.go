package storage

// Every write goes to the disks of all voters, so each master follows the free space of the others.

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"yr/pkg/retry"
	"yr/pkg/yr"
)

const (
	pollInterval = time.Second
	// amplification is a generous factor between the size of a write and the space that it takes for a while: in the
	// log, the tables and the history, and again during a compaction.
	amplification = 8
	// minPollBytes are admitted between two polls that are ahead of their time.
	minPollBytes = 1 << 20
)

// voterDisks holds the last response of each other voter. A voter that does not respond is left out, so that a full
// master which is stopped no longer blocks the others.
type voterDisks struct {
	tightest atomic.Pointer[yr.Disk] // the disk with the least space above its reserve; nil if none is known
	admitted atomic.Int64            // bytes since the last poll
	pollNow  chan struct{}

	mu    sync.Mutex
	disks map[string]*yr.Disk // by address
}

// lacking returns a disk that has no space for size more bytes, or nil.
//
// hot: every write that adds records.
func (v *voterDisks) lacking(size int64) *yr.Disk {
	d := v.tightest.Load()
	if d == nil || size > headroom(d) {
		return d
	}
	if v.admitted.Add(size) > max(minPollBytes, headroom(d)/amplification) {
		select {
		case v.pollNow <- struct{}{}:
		default:
		}
	}
	return nil
}

func headroom(d *yr.Disk) int64 { return d.Free - d.Reserve }

// follow polls the voters until ctx ends. A slow voter does not delay the polls of the others.
func (v *voterDisks) follow(ctx context.Context, s Sources) {
	var polls sync.WaitGroup
	defer polls.Wait()
	var polling sync.Map // the addresses with a poll under way
	for {
		v.admitted.Store(0)
		addresses := s.Voters()
		v.update(func(disks map[string]*yr.Disk) {
			for address := range disks {
				if !slices.Contains(addresses, address) {
					delete(disks, address)
				}
			}
		})
		for _, address := range addresses {
			if _, busy := polling.LoadOrStore(address, true); busy {
				continue
			}
			polls.Go(func() {
				defer polling.Delete(address)
				d, err := s.DiskOf(ctx, address)
				if err != nil {
					d = nil
				}
				v.update(func(disks map[string]*yr.Disk) { disks[address] = d })
			})
		}
		select {
		case <-ctx.Done():
			return
		case <-v.pollNow:
		case <-time.After(retry.UntilTick(pollInterval)):
		}
	}
}

func (v *voterDisks) update(change func(disks map[string]*yr.Disk)) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.disks == nil {
		v.disks = map[string]*yr.Disk{}
	}
	change(v.disks)
	var tightest *yr.Disk
	for _, d := range v.disks {
		keepsReserve := d != nil && d.Reserve > 0
		if keepsReserve && (tightest == nil || headroom(d) < headroom(tightest)) {
			tightest = d
		}
	}
	v.tightest.Store(tightest)
}
