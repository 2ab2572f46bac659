package test

import (
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/test/harness"
)

// A call whose environment is half-made when the daemon dies gets a whole one.
func TestAnEnvironmentIsMadeAnewAfterTheDaemonWasKilled(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	home, packages := filepath.Join(dir, "conda"), filepath.Join(dir, "packages")
	require.NoError(t, os.MkdirAll(filepath.Join(home, "bin"), 0o755))
	c := harness.New(t)
	c.MustStart("-s", fmt.Sprintf("values.packages.dir=%q", packages))
	p := c.Python(fmt.Sprintf(`
conda = %q
with open(conda + "/bin/conda", "w") as file:  # the first one takes its time and leaves a broken Python
    file.write(f"""#!/bin/sh
mkdir -p $4/bin
[ -e {conda}/begun ] || {{ touch $4/bin/python {conda}/begun; exec sleep 1000; }}
printf '#!/bin/sh\\nexec {sys.executable} "$@"\\n' > $4/bin/python
chmod +x $4/bin/python
""")
os.chmod(conda + "/bin/conda", 0o755)
os.environ["YR_CONDA_HOME"] = conda

@yr.invoke(invoke_options=yr.InvokeOptions(runtime_env={"conda": {"name": "mine"}}))
def f():
    return os.environ["CONDA_DEFAULT_ENV"]

yr.init()
ref = f.invoke()
while not os.path.exists(conda + "/begun"):
    time.sleep(0.01)
say("half-made")
assert yr.get(ref) == "mine"
say("whole")
yr.finalize()
`, home))
	p.Says("half-made")
	child := c.Child()
	require.NoError(t, syscall.Kill(child, syscall.SIGKILL))
	c.Restarted(child)
	p.Says("whole")
	require.Zero(t, p.Wait().Code)
}
