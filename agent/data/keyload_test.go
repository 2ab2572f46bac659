package data

import (
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
)

func TestASlotThatARequestWaitsForIsNotLoadedWithAllOthers(t *testing.T) {
	for name, row := range map[string]struct {
		asked []yr.Slot
		want  [][]yr.Slot
	}{
		"no request waits":            {[]yr.Slot{3, 1, 2, 7}, [][]yr.Slot{{1, 2, 3}, {7}}},
		"a request came before a map": {[]yr.Slot{0, 1, 2, 3, 4, 3, 1}, [][]yr.Slot{{1}, {3}, {0, 1, 2, 3, 4}}},
		"awaited slots adjoin":        {[]yr.Slot{0, 1, 2, 3, 2, 1, 2}, [][]yr.Slot{{1, 2, 2}, {0, 1, 2, 3}}},
	} {
		t.Run(name, func(t *testing.T) {
			var loads []slotLoad
			for _, slot := range row.asked {
				loads = append(loads, slotLoad{slot: slot})
			}
			var got [][]yr.Slot
			for _, adjoining := range rangesOf(loads) {
				var slots []yr.Slot
				for _, load := range adjoining {
					slots = append(slots, load.slot)
				}
				got = append(got, slots)
			}
			require.Equal(t, row.want, got)
		})
	}
}
