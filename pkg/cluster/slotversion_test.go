package cluster

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestARestoreBeginsAboveAllEarlierLeaders(t *testing.T) {
	today := time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)
	first := func(r epochRecord) uint64 {
		if r.SlotVersion != 0 {
			return r.SlotVersion
		}
		return r.Epoch << SlotEpochShift
	}
	const maps = 100 // that the last leader has made

	for name, backup := range map[string]epochRecord{
		"of a new cluster":      {Epoch: 3},
		"of a restored cluster": epochRecord{Epoch: 3}.restored(today.Add(-time.Hour)).next(today.Add(-time.Minute)),
	} {
		t.Run("a backup "+name, func(t *testing.T) {
			last := backup.restored(today)
			require.Greater(t, first(last), first(backup)+maps)
			for second := range 50 {
				next := last.next(today.Add(time.Duration(second+1) * time.Second))
				require.Greater(t, first(next), first(last))
				require.Greater(t, next.Epoch, last.Epoch)
				last = next
			}
			require.Greater(t, first(backup.restored(today.Add(time.Minute))), first(last)+maps)

			byOldRelease := epochRecord{Epoch: last.Epoch + 1}
			require.Greater(t, first(byOldRelease), first(last))
			for _, wrong := range []time.Time{time.Unix(0, 0), today.AddDate(-1, 0, 0), today.AddDate(100, 0, 0)} {
				require.Greater(t, first(last.restored(wrong)), first(last)+maps, "the clock says %v", wrong)
				require.Less(t, first(last.restored(wrong)), uint64(maxClockVersion))
				require.Equal(t, first(last), first(last.next(wrong)))
			}
		})
	}
}
