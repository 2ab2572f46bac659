// Package balance moves large values and instances between nodes by load. It only decides. The moves themselves are
// those of a drain, so a decision on outdated figures can waste a move but cannot lose anything.
package balance

import (
	"cmp"
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"
	"golang.org/x/sync/errgroup"

	"yr/pkg/config"
	"yr/pkg/retry"
	"yr/pkg/yr"
)

const (
	// These two are fixed in openYuanrong's data system as well.
	roundBytes     = 1 << 30
	memoryCooldown = time.Minute

	roundValues = 16384 // that one round looks at
	batchValues = 64
	batchBytes  = 32 << 20
	takeAtOnce  = 4
	maxTargets  = 8 // that one round tries

	usageInterval = 2 * time.Second
	// fruitlessDelay separates the rounds of a full node that can give nothing away.
	fruitlessDelay = 500 * time.Millisecond
)

// selection says which values a round moves.
type selection uint8

const (
	anyValue selection = iota
	notEvictable
	onlyEvictable
)

// Values are the large values of this node. data.System documents the methods.
type Values interface {
	ColdestValues(limit int, onlyEvictable bool) []yr.LargeValue
	ConfirmValues(ctx context.Context, list []yr.LargeValue, evictable bool) []yr.LargeValue
	TakeValue(ctx context.Context, v yr.LargeValue) error
}

// Peers reaches the Memory of other nodes.
type Peers interface {
	// StoreOf calls Store.
	StoreOf(ctx context.Context, node yr.NodeView) (yr.StoreView, error)
	// OfferValues calls Take.
	OfferValues(ctx context.Context, to yr.NodeView, list []yr.LargeValue) (taken uint64, err error)
}

// Memory gives this node's large values to nodes with free memory, and takes those of other nodes.
type Memory struct {
	Settings config.Rebalance
	Node     yr.Node
	Values   Values
	Store    func() yr.StoreView // without copies, which are dropped when their memory is needed
	Refused  <-chan uint64       // bytes that a refused allocation needs, and that spilling cannot free
	Nodes    func(context.Context) ([]yr.NodeView, error)
	Peers    Peers
	Log      zerolog.Logger

	incoming atomic.Uint64 // bytes that Take is copying
}

// Run gives values away until ctx ends.
func (m *Memory) Run(ctx context.Context) {
	var checkUsage <-chan time.Time
	if m.Settings.Memory {
		checkUsage = time.After(usageInterval)
	}
	for {
		select {
		case <-ctx.Done():
			return
		case want := <-m.Refused:
			if m.Settings.Overflow && m.overflow(ctx, want) == 0 {
				retry.Sleep(ctx, fruitlessDelay)
			}
			select {
			case <-m.Refused: // it is outdated, and a writer that still waits asks again
			default:
			}
		case <-checkUsage:
			checkUsage = time.After(usageInterval)
			if m.level(ctx) > 0 {
				checkUsage = time.After(memoryCooldown)
			}
		}
	}
}

func (m *Memory) overflow(ctx context.Context, want uint64) (moved uint64) {
	own := m.Store()
	if float64(own.Live+want) <= float64(own.Capacity)*yr.MaxReceiverUsage { // the memory is in copies and unused slabs
		return 0
	}
	return m.give(ctx, notEvictable, func(_ yr.StoreView, moved uint64) uint64 { return want - min(want, moved) })
}

// level implements enable_memory_rebalance.
func (m *Memory) level(ctx context.Context) (moved uint64) {
	own := m.Store()
	if usage(own) < m.Settings.SourceUsage {
		return 0
	}
	return m.give(ctx, anyValue, func(target yr.StoreView, moved uint64) uint64 {
		gap := usage(own) - usage(target)
		if moved > 0 || gap < m.Settings.UsageGap {
			return 0
		}
		return uint64(gap / (1/float64(own.Capacity) + 1/float64(target.Capacity))) // makes both equally full
	})
}

func usage(s yr.StoreView) float64 { return float64(s.Live) / float64(max(s.Capacity, 1)) }

// room is how many bytes a node would take.
func room(s yr.StoreView) uint64 {
	limit := uint64(float64(s.Capacity) * yr.MaxReceiverUsage)
	return limit - min(limit, s.Live)
}

// give runs one round. amount says how many bytes the next node should get, after some have moved to others.
func (m *Memory) give(ctx context.Context, which selection, amount func(yr.StoreView, uint64) uint64) (moved uint64) {
	if which != onlyEvictable && len(m.Values.ColdestValues(roundValues, false)) == 0 {
		return 0
	}
	targets := m.targets(ctx)
	for _, target := range targets[:min(len(targets), maxTargets)] {
		if amount(yr.StoreView{Capacity: target.Store.Capacity}, moved) == 0 {
			break
		}
		// The leader's figure includes copies. A node that does not respond has no room.
		target.Store, _ = m.Peers.StoreOf(ctx, target)
		want := min(amount(target.Store, moved), room(target.Store), roundBytes-min(roundBytes, moved))
		if want == 0 {
			continue
		}
		taken, err := m.giveTo(ctx, target, want, which)
		if err != nil && ctx.Err() == nil {
			m.Log.Warn().Err(err).Str("to", string(target.ID)).Msg("a node did not take large values")
		}
		moved += taken
	}
	return moved
}

// targets returns nodes that may take values, the emptiest first. Nodes of pools come last, since they may be removed.
func (m *Memory) targets(ctx context.Context) []yr.NodeView {
	ctx, cancel := context.WithTimeout(ctx, m.Settings.Timeout)
	defer cancel()
	nodes, _ := m.Nodes(ctx) // without a leader there are no targets
	nodes = slices.DeleteFunc(nodes, func(n yr.NodeView) bool { return n.ID == m.Node || !n.State.AcceptsWork() })
	slices.SortFunc(nodes, func(a, b yr.NodeView) int {
		byPool := cmp.Compare(a.Labels[yr.PoolLabel], b.Labels[yr.PoolLabel])
		return cmp.Or(byPool, cmp.Compare(usage(a.Store), usage(b.Store)))
	})
	return nodes
}

func (m *Memory) giveTo(ctx context.Context, to yr.NodeView, want uint64, which selection) (moved uint64, _ error) {
	tooLarge := func(v yr.LargeValue) bool { return !fits(to.Store, v.Size) }
	for left := slices.DeleteFunc(m.Values.ColdestValues(roundValues, which == onlyEvictable), tooLarge); len(left) > 0 && moved < want; {
		count := batchLength(left, min(want-moved, batchBytes))
		taken, refused, err := m.offer(ctx, to, left[:count], which != notEvictable)
		moved, left = moved+taken, left[count:]
		if refused || err != nil {
			return moved, err
		}
	}
	return moved, nil
}

func (m *Memory) offer(
	ctx context.Context, to yr.NodeView, batch []yr.LargeValue, evictable bool,
) (taken uint64, refused bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, m.Settings.Timeout)
	defer cancel()
	batch = m.Values.ConfirmValues(ctx, batch, evictable)
	if len(batch) == 0 {
		return 0, false, ctx.Err()
	}
	m.Log.Info().Str("to", string(to.ID)).Int("values", len(batch)).Msg("large values are offered to another node")
	taken, err = m.Peers.OfferValues(ctx, to, batch)
	return taken, taken == 0, err
}

// fits reports whether a node takes size more bytes. While a value is copied, it needs twice its size.
func fits(s yr.StoreView, size uint64) bool { return size <= room(s) && s.Live+2*size <= s.Capacity }

// Take takes those values of another node that fit, and returns their bytes.
func (m *Memory) Take(ctx context.Context, list []yr.LargeValue) uint64 {
	var taken atomic.Uint64
	var copies errgroup.Group
	copies.SetLimit(takeAtOnce)
	before, admitted := m.Store(), uint64(0)
	for _, v := range list {
		if incoming := m.incoming.Add(v.Size); !fits(before, incoming) && !(v.Leaving && incoming <= before.Room) {
			m.incoming.Add(-v.Size)
			continue
		}
		admitted += v.Size
		copies.Go(func() error {
			if m.Values.TakeValue(ctx, v) == nil { // otherwise it stays where it is
				taken.Add(v.Size)
			}
			return nil
		})
	}
	_ = copies.Wait()
	m.incoming.Add(-admitted)
	return taken.Load()
}
