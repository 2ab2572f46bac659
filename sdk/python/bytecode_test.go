package python

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// compiles reports whether Python compiles the package yr of the SDK in dir, instead of loading cached bytecode.
func compiles(t *testing.T, dir string) bool {
	const program = `import importlib.machinery, sys
class Loader(importlib.machinery.SourceFileLoader):
    def source_to_code(self, *args, **kwargs):
        print("compiled")
        return super().source_to_code(*args, **kwargs)
Loader("yr", sys.argv[1]).get_code("yr")`
	out, err := exec.CommandContext(t.Context(), "python3", "-I", "-c", program, filepath.Join(dir, "yr", "__init__.py")).CombinedOutput()
	require.NoError(t, err, "%s", out)
	return string(out) == "compiled\n"
}

func extracted(t *testing.T, dir string) string {
	sdk, err := Extract(dir)
	require.NoError(t, err)
	return sdk
}

func privateCache(t *testing.T) string {
	cache := filepath.Join(t.TempDir(), "cache")
	require.NoError(t, os.Mkdir(cache, 0o700))
	t.Setenv("XDG_CACHE_HOME", cache)
	return cache
}

func TestNodesShareBytecode(t *testing.T) {
	cache, dir := privateCache(t), t.TempDir()
	sdk := extracted(t, dir)
	require.True(t, compiles(t, sdk))
	require.False(t, compiles(t, extracted(t, t.TempDir())), "a second node")

	require.NoError(t, os.RemoveAll(filepath.Join(cache, "yr")))
	require.True(t, compiles(t, sdk), "the cache was deleted under a running node")
	require.True(t, compiles(t, extracted(t, dir)))
	require.False(t, compiles(t, sdk), "the next start has restored the cache")
}

func TestBytecodeIsNotTakenFromACacheThatOthersCanWrite(t *testing.T) {
	cache, dir := privateCache(t), t.TempDir()
	require.True(t, compiles(t, extracted(t, dir)))
	require.NoError(t, os.Chmod(cache, 0o777)) //nolint:gosec // the point of the test
	require.True(t, compiles(t, extracted(t, t.TempDir())), "a new node")
	require.True(t, compiles(t, extracted(t, dir)), "a node that had links to the cache")
}

func TestEverySourceFileIsEmbedded(t *testing.T) {
	want, err := read(os.DirFS("."))
	require.NoError(t, err)
	for _, s := range want {
		if filepath.Ext(s.path) == ".py" && strings.HasPrefix(s.path, "yr/") {
			_, err := embedded.ReadFile(s.path)
			require.NoError(t, err, "add a pattern to the go:embed line")
		}
	}
}
