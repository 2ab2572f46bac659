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
	slices.SortStableFunc(loads, func(x, y slotLoad) int { return cmp.Compare(x.slot, y.slot) })
	var ranges errgroup.Group
	ranges.SetLimit(loadRanges)
	for len(loads) > 0 && ctx.Err() == nil {
		n := 1
		for n < len(loads) && loads[n].slot <= loads[n-1].slot+1 {
			n++
		}
		adjoining := loads[:n]
		loads = loads[n:]
		ranges.Go(func() error {
			if b.retryUntilDone(ctx, func() error { return b.loadRange(ctx, adjoining) }) {
				b.d.withLock(func() {
					for _, l := range adjoining {
						l.done(nil)
					}
				})
			}
			return nil
		})
	}
	_ = ranges.Wait()
}

// savedStateGrace is how long an instance's saved state lives at least after it was loaded. Its home renews it daily,
// but not while the cluster is stopped, and not in a backup.
const savedStateGrace = 7 * 24 * time.Hour

// loadRange reads slots that adjoin.
func (b secondLevel[W]) loadRange(ctx context.Context, loads []slotLoad) error {
	type found struct {
		k secondlevel.Key
		m secondlevel.Meta
	}
	var page []found
	tell := func() {
		b.d.withLock(func() {
			for i := range page {
				k, m := &page[i].k, &page[i].m
				r := keys.Record{
					Version: m.Version, Expires: m.Expires, Mode: m.Mode, Consistency: m.Consistency, Flags: m.Flags, Size: m.Size, Extra: m.Extra,
				}
				if r.Expires != 0 && yr.IsSavedStateKey(k.Name) {
					r.Expires = max(r.Expires, b.d.now.Add(savedStateGrace).UnixMilli())
				}
				at, _ := slices.BinarySearchFunc(loads, k.Slot, func(l slotLoad, slot yr.Slot) int { return cmp.Compare(l.slot, slot) })
				for ; at < len(loads) && loads[at].slot == k.Slot; at++ {
					loads[at].each([]byte(k.Name), &r)
				}
			}
		})
		page = page[:0]
	}
	err := b.level.Load(ctx, loads[0].slot, loads[len(loads)-1].slot, func(k secondlevel.Key, m secondlevel.Meta) error {
		if page = append(page, found{k, m}); len(page) == loadPage {
			tell()
		}
		return nil
	})
	tell()
	if errors.Is(err, secondlevel.ErrDamaged) {
		b.d.opt.Log.Error().Err(err).Msg("some values in the second level of keys are lost")
		return nil
	}
	return err
}
