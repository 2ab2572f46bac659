package objects

// A program that is paused or busy during a restart of the daemon loses its session. Its process still reads its views
// and writes to its slabs, so the bytes of the segments that it has mapped are not reused while it has them.

import (
	"context"
	"slices"
	"time"

	"yr/pkg/retry"
	"yr/pkg/yr"
)

// absentInterval is the time between two checks of the processes that have lost their sessions.
const absentInterval = time.Second

// releaseInherited frees what no client has claimed in a recovery, as soon as none of the absent processes maps it.
func (t *Table) releaseInherited(held []yr.ID, absentPIDs []int) {
	mapped := t.opt.Store.MappedBy(absentPIDs)
	t.opt.Store.EndRecovery(mapped...)
	isMapped := make(map[yr.ID]bool)
	for place, r := range t.places.records {
		isMapped[r.id()] = isMapped[r.id()] || slices.Contains(mapped, place.Segment)
	}
	kept := slices.DeleteFunc(slices.Clone(held), func(id yr.ID) bool { return !isMapped[id] })
	t.UnholdAll(pack(slices.DeleteFunc(held, func(id yr.ID) bool { return isMapped[id] })))
	if len(mapped) == 0 {
		return
	}
	t.loop.Log.Warn().Ints("pids", absentPIDs).Int("segments", len(mapped)).
		Msg("programs have lost their sessions in the restart; the shared memory that they map stays in use until they end")
	t.loop.Go(func(ctx context.Context) {
		for retry.Sleep(ctx, absentInterval) {
			if len(t.opt.Store.MappedBy(absentPIDs)) < len(mapped) {
				t.loop.Do(func() {
					t.releaseInherited(kept, absentPIDs)
					t.MemoryFreed()
				})
				return
			}
		}
	})
}
