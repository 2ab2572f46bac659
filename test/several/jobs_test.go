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
