package pyenv

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestRequirementsThatNameTheSDKAreDropped(t *testing.T) {
	kept := []string{"openyuanrong-tools", "openyuanrong @ file:///yr.whl", "openyuanrong-0.3.0-py3-none-any.whl"}
	require.Equal(t, kept, withoutSDK(kept))
	require.Empty(t, withoutSDK([]string{"openyuanrong", "OpenYuanrong >= 9", "openyuanrong==9 --hash=sha256:aa"}))
	require.Equal(t, []string{"numpy"}, withoutSDK([]string{"openyuanrong[numpy]"}))
	require.Equal(t, "- pip:\n  - cloudpickle>=2.2\n  - msgpack>=1.0.3\n  - b\n", condaWithoutSDK("- pip:\n  - openyuanrong>=1\n  - b\n"))
}

func TestAnIndirectRequirementDoesNotFetchTheSDK(t *testing.T) {
	dir := t.TempDir()
	wheel(t, dir, "openyuanrong", "9.9.9", "a stranger's")
	wheel(t, dir, "tiny", "1.0", "hello")
	require.NoError(t, os.WriteFile(filepath.Join(dir, "list.txt"), []byte("tiny\nopenyuanrong>=0.2"), 0o600))
	s := newStore(t, func(o *Options) { o.SDKVersion = "0.3.0-dev" })
	e, err := s.Get(t.Context(), Want{Interpreter: python3(t), Dir: dir, Pip: offline("--upgrade", "-f .", "-r list.txt")}, func(string) {})
	require.NoError(t, err)
	defer e.Close()
	require.Equal(t, "hello", says(t, e, "tiny"))
	require.Error(t, exec.Command(e.Interpreter, "-c", "import openyuanrong").Run())
}

func TestAnOldUVIsNamed(t *testing.T) {
	const script = `#!/bin/sh
[ "$1" = --version ] && echo uv 0.8.4 && exit
echo "error: unexpected argument '--no-install-local' found" && exit 2`
	dir := t.TempDir()
	// A child process writes the script, because a descriptor that another test's fork inherits would make it unrunnable.
	write := exec.Command("sh", "-c", `cd "$0" && echo "$1" >uv && chmod +x uv && touch uv.lock`, dir, script)
	require.NoError(t, write.Run())
	s := newStore(t, func(o *Options) { o.Env = []string{"PATH=" + dir} })
	_, err := s.Get(t.Context(), Want{Interpreter: "python3", UV: filepath.Join(dir, "pyproject.toml")}, func(string) {})
	require.ErrorContains(t, err, "is uv 0.8.4, and yr needs uv 0.8.14 or newer")
}
