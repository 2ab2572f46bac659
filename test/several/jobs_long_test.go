//go:build long

package several

import (
	"testing"

	"github.com/stretchr/testify/require"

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
