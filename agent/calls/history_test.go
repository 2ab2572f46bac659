package calls

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
)

func TestASummaryGroupsFailuresByCauseAndDropsOldOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var here, there History
		fail := func(h *History, id, reason string) {
			time.Sleep(time.Minute)
			h.Add(yr.Explanation{ID: id, Kind: "call", State: "failed", Reason: reason}, false)
		}
		rows := func() (rows []string) {
			var s yr.Summary
			here.Summarize(&s)
			there.Summarize(&s)
			for _, issue := range s.Failed {
				rows = append(rows, fmt.Sprintf("%d like %s", issue.Count, issue.ID))
			}
			return rows
		}
		fail(&here, "rare", "the disk is full")
		for i := range 20 {
			fail(&here, fmt.Sprint(i), fmt.Sprintf("worker f00dcafe%d ended after %dms\nTraceback %c", i, i, 'a'+i))
		}
		fail(&there, "latest", "worker 0badcafe ended after 1.5s")
		require.Equal(t, []string{"21 like latest", "1 like rare"}, rows())

		time.Sleep(yr.FailureWindow)
		require.Equal(t, []string{"1 like latest"}, rows())
		_, explained := here.Find("rare")
		require.True(t, explained)
	})
}
