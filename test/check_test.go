package test

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/sdk/go/datasystem"
	"yr/test/harness"
	"yr/test/harness/fault"
)

// checkInPython runs the check of the Python harness on the cluster's node.
func checkInPython(t *testing.T, c *harness.Cluster) harness.Result {
	const source = "import pathlib, sys; sys.path.append(sys.argv[1]); import node; node.Node(pathlib.Path(sys.argv[2])).check()"
	return c.Command(harness.Python(t), "-c", source, filepath.Join(harness.Root(), "test", "harness"), c.Prefix).Wait()
}

// failureRecorder collects the errors that the harness would report to a test.
type failureRecorder struct {
	testing.TB
	text string
}

func (r *failureRecorder) Error(args ...any) { r.text += fmt.Sprintln(args...) }

// damageKey changes a key's name in the daemon's shared memory, so that the index no longer leads to its record.
func damageKey(t *testing.T, daemon int, key string) {
	paths, err := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", daemon))
	require.NoError(t, err)
	for _, path := range paths {
		if target, _ := os.Readlink(path); !strings.HasPrefix(target, "/memfd:") {
			continue
		}
		content, err := os.ReadFile(path)
		require.NoError(t, err)
		if at := bytes.Index(content, []byte(key)); at >= 0 {
			file, err := os.OpenFile(path, os.O_WRONLY, 0)
			require.NoError(t, err)
			_, err = file.WriteAt([]byte("?"), int64(at))
			require.NoError(t, err)
			require.NoError(t, file.Close())
			return
		}
	}
	t.Fatalf("no shared memory of the daemon has the key %q", key)
}

func TestABrokenInvariantFailsTheTest(t *testing.T) {
	t.Parallel()
	c := harness.Start(t)
	keys, err := datasystem.Dial(t.Context(), datasystem.Options{Socket: c.Session.Socket})
	require.NoError(t, err)
	require.NoError(t, keys.Set(t.Context(), "a-key-to-damage", []byte("value")))
	require.NoError(t, keys.Close())
	require.NoError(t, c.Check())
	require.Zero(t, checkInPython(t, c).Code)

	damageKey(t, c.Child(), "a-key-to-damage")
	require.Contains(t, checkInPython(t, c).Err, "has a broken invariant")

	require.NoError(t, fault.Pause(c.Child()))
	harness.Eventually(t, "a paused daemon passes", func() (bool, string) { return c.Check() == nil, "" })
	require.Zero(t, checkInPython(t, c).Code)
	require.NoError(t, syscall.Kill(c.Child(), syscall.SIGCONT))

	recorder := &failureRecorder{TB: t}
	c.For(recorder).Stop()
	require.Contains(t, recorder.text, "broken invariant")
	require.NoError(t, c.Check(), "a daemon that has ended passes")
	require.Zero(t, checkInPython(t, c).Code)
}

func TestInvariantsHoldWhileWorkRuns(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, "-s", "values.shared_memory_num=32", "-s", "values.ds_worker.spill=true")
	program := c.Python(`
yr.init()
double = yr.invoke(lambda value: value * 2)
@yr.instance
class Counter:
    def size(self, value):
        return len(value)
for i in range(6):
    counter = Counter.invoke()
    kept = [yr.put(bytes(2 << 20)) for _ in range(24)]
    small = [double.invoke(double.invoke(b"x" * n)) for n in range(300)]
    for ref in kept:
        assert yr.get(counter.size.invoke(double.invoke(ref))) == 4 << 20
    yr.kv_write(f"key-{i}", bytes(100_000 * i + 1))
    yr.get(small)
    counter.terminate()
`)
	ended := make(chan harness.Result, 1)
	go func() { ended <- program.Wait() }()
	for len(ended) == 0 {
		require.NoError(t, c.Check())
	}
	result := <-ended
	require.Zero(t, result.Code, result)
}
