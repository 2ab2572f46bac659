package data

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"yr/agent/keys"
	"yr/pkg/yr"
	"yr/store/secondlevel"
)

// What the second level has of slots whose homes begin from nothing. That is mostly many
// slots at once, all of them when a cluster starts, so they are read together.

// slotLoad is a slot that is to be read.
type slotLoad struct {
	slot yr.Slot
	each func(key []byte, r *keys.Record)
	done func(error)
}

// loadPage is how many keys are told of in one turn.
const loadPage = 1000

// loadRanges is how many ranges of slots are read at a time.
const loadRanges = 8

// Load is documented at keys.SecondLevel. It succeeds in the end: what is damaged is left out.
func (b secondLevel[W]) Load(slot yr.Slot, each func(key []byte, r *keys.Record), done func(error)) {
	k := &b.d.keyState
	k.loads = append(k.loads, slotLoad{slot, each, done})
	if len(k.loads) == 1 { // whatever else is asked for in this turn goes with it
		b.work(b.loadSlots)
	}
}

func (b secondLevel[W]) loadSlots(ctx context.Context) {
	var loads []slotLoad
	b.d.withLock(func() { loads, b.d.keyState.loads = b.d.keyState.loads, nil })
	var ranges errgroup.Group
	ranges.SetLimit(loadRanges)
	for _, adjoining := range rangesOf(loads) {
		if ctx.Err() != nil {
			break
		}
		ranges.Go(func() error {
			if b.retryUntilDone(ctx, func() error { return b.loadRange(ctx, adjoining) }) {
				b.d.withLock(func() {
					b.d.keyState.Together(func() {
						for _, l := range adjoining {
							l.done(nil)
						}
					})
				})
			}
			return nil
		})
	}
	_ = ranges.Wait()
}

// rangesOf groups loads into ranges of adjoining slots. A slot is asked for a second time when a request waits for it.
// Such loads come first and in ranges of their own, because no slot of a range opens before the whole range is read.
func rangesOf(loads []slotLoad) [][]slotLoad {
	slices.SortStableFunc(loads, func(x, y slotLoad) int { return cmp.Compare(x.slot, y.slot) })
	var awaited, ordinary [][]slotLoad
	for i, load := range loads {
		if i > 0 && loads[i-1].slot == load.slot {
			awaited = appendToRange(awaited, load)
		} else {
			ordinary = appendToRange(ordinary, load)
		}
	}
	return append(awaited, ordinary...)
}

// appendToRange adds a load to the last range if its slot adjoins that range, and otherwise begins a new one.
func appendToRange(ranges [][]slotLoad, load slotLoad) [][]slotLoad {
	if len(ranges) > 0 {
		if last := ranges[len(ranges)-1]; load.slot <= last[len(last)-1].slot+1 {
			ranges[len(ranges)-1] = append(last, load)
			return ranges
		}
	}
	return append(ranges, []slotLoad{load})
}

// savedStateGrace is how long an instance's saved state lives at least after it was loaded. Its home renews it daily,
// but not while the cluster is stopped, and not in a backup.
const savedStateGrace = 7 * 24 * time.Hour

// recordOf returns the record of a stored key. The grace of saved state begins at loaded.
func (b secondLevel[W]) recordOf(k secondlevel.Key, m *secondlevel.Meta, loaded time.Time) *keys.Record {
	r := &keys.Record{
		Version: m.Version, Expires: m.Expires, Mode: m.Mode, Consistency: m.Consistency, Flags: m.Flags, Size: m.Size, Extra: m.Extra,
	}
	if r.Expires != 0 && yr.IsSavedStateKey(k.Name) {
		r.Expires = max(r.Expires, b.d.clusterTime(loaded).Add(savedStateGrace).UnixMilli())
	}
	return r
}

// visitor receives the keys of a read of the second level.
type visitor = func(secondlevel.Key, secondlevel.Meta) error

// inPages calls each under the lock for the keys that read finds. Damaged ones are left out.
func (b secondLevel[W]) inPages(read func(visitor) error, each func(secondlevel.Key, *secondlevel.Meta)) error {
	type found struct {
		k secondlevel.Key
		m secondlevel.Meta
	}
	var page []found
	tell := func() {
		b.d.withLock(func() {
			for i := range page {
				each(page[i].k, &page[i].m)
			}
		})
		page = page[:0]
	}
	err := read(func(k secondlevel.Key, m secondlevel.Meta) error {
		if page = append(page, found{k, m}); len(page) == loadPage {
			tell()
		}
		return nil
	})
	tell()
	return b.unlessDamaged(err)
}

func (b secondLevel[W]) unlessDamaged(err error) error {
	if errors.Is(err, secondlevel.ErrDamaged) {
		b.d.opt.Log.Error().Err(err).Msg("some values in the second level of keys are lost")
		return nil
	}
	return err
}

// loadRange reads slots that adjoin.
func (b secondLevel[W]) loadRange(ctx context.Context, loads []slotLoad) error {
	read := func(visit visitor) error { return b.level.Load(ctx, loads[0].slot, loads[len(loads)-1].slot, visit) }
	return b.inPages(read, func(k secondlevel.Key, m *secondlevel.Meta) {
		at, _ := slices.BinarySearchFunc(loads, k.Slot, func(l slotLoad, slot yr.Slot) int { return cmp.Compare(l.slot, slot) })
		for ; at < len(loads) && loads[at].slot == k.Slot; at++ {
			loads[at].each([]byte(k.Name), b.recordOf(k, m, b.d.now))
		}
	})
}

// List implements keys.SecondLevel.
func (b secondLevel[W]) List(slot yr.Slot, prefix []byte, each func(key []byte, r *keys.Record), done func(error)) {
	text := string(prefix)
	b.work(func(ctx context.Context) {
		read := func(visit visitor) error { return b.level.List(ctx, slot, text, visit) }
		err := b.inPages(read, func(k secondlevel.Key, m *secondlevel.Meta) {
			each([]byte(k.Name), b.recordOf(k, m, b.opened))
		})
		b.d.withLock(func() { done(err) })
	})
}

// Find implements keys.SecondLevel.
func (b secondLevel[W]) Find(key []byte, done func(*keys.Record, error)) {
	k := secondKey(key)
	b.work(func(ctx context.Context) {
		ctx, stop := context.WithTimeout(ctx, defaultKeyTimeout)
		defer stop()
		m, err := b.level.Stat(ctx, k)
		b.d.withLock(func() {
			switch {
			case err == nil:
				done(b.recordOf(k, &m, b.opened), nil)
			case yr.CodeOf(err) == yr.ObjectNotFound:
				done(nil, nil)
			case b.unlessDamaged(err) == nil: // reading its value fails, and it can be written or deleted
				done(&keys.Record{Version: 1, Mode: uint8(yr.WriteThrough), Consistency: uint8(yr.Causal)}, nil)
			default:
				done(nil, err)
			}
		})
	})
}

// MayPageOut implements keys.SecondLevel.
func (b secondLevel[W]) MayPageOut() bool { return b.d.requirePromises("paging keys out") == nil }

// MayStoreTombstone implements keys.SecondLevel. The grace of saved state would extend a tombstone's expiry, and a node
// of 0.5.0 could read a tombstone as an empty value.
func (b secondLevel[W]) MayStoreTombstone(key []byte) bool {
	require := b.d.opt.RequireRelease
	return !yr.IsSavedStateKey(string(key)) && (require == nil || require("storing tombstones", "0.6") == nil)
}

// HasLoadedEnough implements keys.SecondLevel. The rest of the table's share is for replicas and for new keys.
func (b secondLevel[W]) HasLoadedEnough() bool {
	return b.d.keyState.table.Live() > b.d.opt.Store.Capacity()/4
}
