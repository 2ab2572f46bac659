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
		if err := rebuild(); err != nil {
			return "", err
		}
	}
	_, err := os.Stat(path) // go test notes this, and does not reuse a result once the file has changed
	return path, err
})

// rebuild runs the build, which does nothing if build/yr matches the source. Packages that are tested side by side take turns.
func rebuild() error {
	root, err := os.Open(Root())
	if err != nil {
		return err
	}
	defer root.Close()
	if err := syscall.Flock(int(root.Fd()), syscall.LOCK_EX); err != nil {
		return err
	}
	if out, err := exec.Command(filepath.Join(Root(), "scripts", "build.sh")).CombinedOutput(); err != nil {
		return fmt.Errorf("scripts/build.sh: %w\n%s", err, out)
	}
	return nil
}

// BinaryOf returns the path of a yr binary that says it has that version.
func BinaryOf(t testing.TB, version string) string {
	t.Helper()
	return Build(t, "yr", "-X main.version="+version)
}

var built struct {
	mu    sync.Mutex
	dir   string            // Main removes it
	paths map[string]string // by package and flags
}

// Build returns the path of a Go program of this module. It is linked once for all tests of a package.
func Build(t testing.TB, pkg string, linkerFlags ...string) string {
	t.Helper()
	built.mu.Lock()
	defer built.mu.Unlock()
	flags := strings.Join(append(linkerFlags, "-s", "-w"), " ")
	if path := built.paths[pkg+flags]; path != "" {
		return path
	}
	if built.dir == "" {
		dir, err := os.MkdirTemp("", "yr-test-bin-") //nolint:usetesting // it outlives this test
		if err != nil {
			t.Fatal(err)
		}
		built.dir, built.paths = dir, map[string]string{}
	}
	path := filepath.Join(built.dir, fmt.Sprint(len(built.paths)), filepath.Base(pkg))
	// With the settings of scripts/build.sh, the packages that it has compiled are reused.
	build := exec.Command("go", "build", "-trimpath", "-buildvcs=false", "-ldflags", flags, "-o", path, pkg)
	build.Dir, build.Env = Root(), append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("go build %s: %v\n%s", pkg, err, out)
	}
	built.paths[pkg+flags] = path
	return path
}
