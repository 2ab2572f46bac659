package several

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
	"yr/test/harness"
)

// The functions of a job have its code, packages and variables on another node, from that node's own copies.
func TestJobsTakeTheirEnvironmentToOtherNodes(t *testing.T) {
	t.Parallel()
	c := harness.NewComputer(t, 2)
	a, b := c.Nodes[0], c.Nodes[1]
	a.StartMaster("-s", fmt.Sprintf("values.packages.dir=%q", a.Prefix+"/envs"))
	b.Join("-s", fmt.Sprintf("values.packages.dir=%q", b.Prefix+"/envs"))
	c.Whole()
	code := harness.Folder(t, map[string]string{
		harness.WheelName:  harness.Wheel(),
		"requirements.txt": "--no-index  # nothing is fetched\n./" + harness.WheelName,
		"src/beside.py":    "",
		"src/main.py": `
import os, shutil, sys, tiny, yr

@yr.invoke(invoke_options=yr.InvokeOptions(custom_resources={"b": 1}))
def there(prefix):
    import beside, tiny
    return os.environ["WORD"], tiny.__file__.startswith(prefix), os.path.abspath(beside.__file__).startswith(prefix)

yr.init()
shutil.rmtree("src")  # these nodes share a disk, and real ones do not
shutil.rmtree(sys.prefix + "/bin")
print(tiny.SAYS, *yr.get(there.invoke(sys.argv[1])))
`})
	id := b.Submit("--working-dir", code, "-r", code+"/requirements.txt", "-e", "WORD=hello", "--resource", "a=1", "python", "src/main.py", b.Prefix)
	broken := a.Submit("--pip=--no-index", "--pip", "no-such-package", "true")
	require.Contains(t, b.JobIs(broken, yr.SubmissionFailed).Reason, "No matching distribution")
	require.Equal(t, yr.Node("a"), a.JobIs(id, yr.SubmissionSucceeded).Node)
	require.Contains(t, a.JobSays(id, ""), "installed hello True True\n") // a slow installation is explained before
}

func TestJobsOfNodesThatFail(t *testing.T) {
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
