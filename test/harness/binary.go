package harness

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
)

// Binary returns the path of the yr binary under test: YR_BIN, or else build/yr, which is first brought up to date.
func Binary(t testing.TB) string {
	t.Helper()
	path, err := binary()
	if err != nil {
		t.Fatal(err)
	}
	return path
}

var binary = sync.OnceValues(func() (string, error) {
	path := os.Getenv("YR_BIN")
	if path == "" {
		path = filepath.Join(Root(), "build", "yr")
		if err := runBuild(filepath.Join(Root(), "scripts", "build.sh")); err != nil {
			return "", err
		}
	}
	_, err := os.Stat(path) // go test notes this, and does not reuse a result once the file has changed
	return path, err
})

// runBuild runs a command that builds a program. Packages that are tested side by side take turns.
func runBuild(argv ...string) error {
	root, err := os.Open(Root())
	if err != nil {
		return err
	}
	defer root.Close()
	if err := syscall.Flock(int(root.Fd()), syscall.LOCK_EX); err != nil {
		return err
	}
	command := exec.Command(argv[0], argv[1:]...)
	command.Dir, command.Env = Root(), append(os.Environ(), "CGO_ENABLED=0")
	if out, err := command.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w\n%s", strings.Join(argv, " "), err, out)
	}
	return nil
}

// BinaryOf returns the path of a yr binary that says it has that version.
func BinaryOf(t testing.TB, version string) string {
	t.Helper()
	return build(t, "yr", filepath.Join(version, "yr"), "-s -w -X main.version="+version)
}

// Build returns the path of a Go program of this module. It is linked only if its source has changed.
func Build(t testing.TB, pkg string) string {
	t.Helper()
	return build(t, pkg, filepath.Base(pkg), "-s -w")
}

// builds has a func() error for each path, so that the tests of a package run go once for each program.
var builds sync.Map

// build uses the folder and the settings of scripts/gotests.py, which builds the programs before the tests begin.
func build(t testing.TB, pkg, name, linkerFlags string) string {
	t.Helper()
	path := filepath.Join(Root(), "build", "test", "programs", name)
	once, _ := builds.LoadOrStore(path, sync.OnceValue(func() error {
		return runBuild("go", "build", "-trimpath", "-buildvcs=false", "-ldflags", linkerFlags, "-o", path, pkg)
	}))
	if err := once.(func() error)(); err != nil {
		t.Fatal(err)
	}
	return path
}
