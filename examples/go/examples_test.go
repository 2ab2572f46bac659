// Package examples holds programs in Go that use a cluster. Each is started as its first lines say.
package examples

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/test/harness"
)

const detected = `
English  67 %  "Where have you been all the time?"
French   29 %  "Où est la gare, s'il vous plaît ?"
German   62 %  "Ich möchte heute nicht zur Schule gehen."
Spanish  36 %  "Mañana vamos a comer en casa de mi hermana."
?             "": there is no text
`

func TestDetect(t *testing.T) {
	cluster := harness.Start(t)
	program := build(t, "detect")
	require.Equal(t, detected[1:], cluster.Command(program).MustEnd())
	require.Contains(t, cluster.Command(program, "Wie geht es dir?").MustEnd(), "German")
	cluster.Stop()
	r := cluster.Command(program).Wait()
	require.Equal(t, 1, r.Code)
	require.Contains(t, r.Err, "yr start --master")
}

// build builds an example as a module of its own, outside of this one, as its users have theirs.
func build(t *testing.T, name string) string {
	t.Helper()
	dir := t.TempDir()
	require.NoError(t, os.CopyFS(dir, os.DirFS(name)))
	ours, err := os.ReadFile(filepath.Join(harness.Root(), "go.mod"))
	require.NoError(t, err)
	_, rest, _ := strings.Cut(string(ours), "\n")
	mod := "module example.com/" + name + "\n" + rest + "\nrequire yr v0.0.0\nreplace yr => " + harness.Root() + "\n"
	require.NoError(t, os.WriteFile(filepath.Join(dir, "go.mod"), []byte(mod), 0o600))
	sums, err := os.ReadFile(filepath.Join(harness.Root(), "go.sum"))
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(filepath.Join(dir, "go.sum"), sums, 0o600))
	program := filepath.Join(dir, "program")
	cmd := exec.Command("go", "build", "-trimpath", "-ldflags=-s -w", "-o", program, ".")
	cmd.Dir, cmd.Env = dir, append(os.Environ(), "CGO_ENABLED=0", "GOFLAGS=-mod=mod", "GOPROXY=off")
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, string(out))
	return program
}

// The example squares is the program that `yr new go` writes.
func TestANewProjectRunsWithoutTheRepository(t *testing.T) {
	cluster, dir := harness.Start(t), filepath.Join(t.TempDir(), "my project")
	inProject := func(commands string) string {
		const settings = "export CGO_ENABLED=0 GOPROXY=off GOFLAGS='-trimpath -ldflags=-s' GOCACHE=$1 GOMODCACHE=$2; cd \"$3\"\n"
		caches, err := exec.Command("go", "env", "GOCACHE", "GOMODCACHE").Output()
		require.NoError(t, err)
		build, modules, _ := strings.Cut(strings.TrimSpace(string(caches)), "\n")
		r := cluster.Command("sh", "-ec", settings+commands, "sh", build, modules, dir).WaitFor(10 * time.Minute)
		require.Zero(t, r.Code, r)
		return r.Out
	}
	_, commands, _ := strings.Cut(cluster.Command(harness.Binary(t), "new", "go", dir).MustEnd(), "\n")
	require.Equal(t, "1 + 4 + 9 + 16 = 30\n", inProject(commands))
	withoutCluster := "unset YR_SERVER_ADDRESS; export YR_MASTER_INFO_PATH=none PATH=" + filepath.Dir(harness.Binary(t)) + ":$PATH"
	require.Regexp(t, "starting a temporary one.*\n.* = 30\n$", inProject(withoutCluster+"; go run . 2>&1"))

	inProject("touch yrsdk/outdated.go")
	cluster.Command(harness.Binary(t), "new", "go-sdk", dir).MustEnd()
	require.NoFileExists(t, filepath.Join(dir, "yrsdk/outdated.go"))
	inProject("go list -deps yr/...") // every import of the SDK is in the copy
	if harness.Soak() {               // it compiles the standard library once more
		inProject("GOOS=darwin GOARCH=arm64 go build . yr/sdk/...")
	}

	inProject("echo module mine > yrsdk/go.mod")
	require.Contains(t, cluster.Command(harness.Binary(t), "new", "go-sdk", dir).Wait().Err, "was not written by yr")
	require.FileExists(t, filepath.Join(dir, "yrsdk/LICENSE"))
}
