//go:build long

package several

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/gateway/client"
	"yr/pkg/yr"
	"yr/test/harness"
)

func TestLongJobsOfNodesThatFail(t *testing.T) {
	t.Parallel()
	c := harness.StartComputer(t, 1, 2)
	a, b, lost := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	begin := func(home, on *harness.Node) string {
		id := home.Submit("--resource", on.Name+"=1", "echo begun; sleep 86399")
		a.JobSays(id, "begun")
		require.Regexp(t, `Memory=128 .* \d+MB`, home.MustYr("list", "workers", "--node", on.Name), "what the driver uses, wherever it runs")
		return id
	}
	takenThere, runsThere := begin(lost, a), begin(a, lost)
	survivors := []string{takenThere, begin(a, b), begin(b, a)}

	child := b.Child()
	b.Kill()
	b.Restarted(child)
	lost.PowerOff()
	c.GiveUp(lost)
	require.Contains(t, b.JobIs(runsThere, yr.SubmissionFailed).Reason, "node c")
	require.Equal(t, "begun\n", b.JobSays(runsThere, ""))
	for _, id := range survivors {
		b.MustYr("job", "stop", id)
		require.Equal(t, new(143), a.JobIs(id, yr.SubmissionStopped).ExitCode)
		require.Equal(t, "begun\n", a.JobSays(id, ""))
	}
	a.RunsNothing("86399")
	b.RunsNothing("86399")
}

func TestLongJobsAreListedAlikeBesideTheLastRelease(t *testing.T) {
	t.Parallel()
	released := os.Getenv("YR_TEST_RELEASED")
	if released == "" {
		t.Skip("the steps upgrade and faults build the last release and run it")
	}
	for old, name := range []string{"the master is older", "the agent is older"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := harness.NewComputer(t, 2)
			c.SetEdition("")
			c.Nodes[old].Binary = released
			c.Nodes[0].StartMaster()
			c.Nodes[1].Join()
			c.Whole()
			failedAre := func(want ...string) {
				for _, n := range c.Nodes {
					page, err := n.API().Jobs(t.Context(), client.Filter{State: "failed"})
					require.NoError(t, err)
					var ids []string
					for _, v := range page.Items {
						ids = append(ids, v.ID)
					}
					require.Equal(t, want, ids, n.Name)
					require.Len(t, want, page.Total)
				}
			}
			failedAre()
			for _, n := range c.Nodes {
				n.JobIs(n.Submit("--id", n.Name, "false"), yr.SubmissionFailed)
				n.JobIs(n.Submit("true"), yr.SubmissionSucceeded)
			}
			failedAre("b", "a")
			c.Nodes[old].MustYr("job", "delete", "a")
			failedAre("b")
		})
	}
}
