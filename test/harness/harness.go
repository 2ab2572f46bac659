// Package harness starts real clusters for the tests of the whole system: it
// runs the yr binary and Python programs against it, interrupts what a
// test wants interrupted, and compares what there was before and after.
//
// Environment:
//
//	YR_BIN          the binary to test; without it, build/yr, which is rebuilt if the source has changed
//	YR_TEST_PYTHON  the interpreter of drivers and workers; without it, .venv's or python3
//	YR_LONG         if set, tests take the sizes and numbers of rounds of a soak run
package harness

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"
)

// Patience bounds every wait of a test. It only ends what hangs, so it leaves room for an overloaded machine.
const Patience = time.Minute

// Soak reports whether tests run at full length.
func Soak() bool { return os.Getenv("YR_LONG") != "" }

// Root is the directory of the source tree.
func Root() string { return root }

// root is found from the directory in which go test starts a test, because -trimpath leaves no source paths in it.
var root = func() string {
	dir, _ := os.Getwd()
	for ; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			break
		}
	}
	return dir
}()

var python = sync.OnceValues(func() (string, error) {
	candidates := []string{os.Getenv("YR_TEST_PYTHON"), filepath.Join(Root(), ".venv", "bin", "python"), "python3"}
	for _, c := range candidates {
		if c == "" {
			continue
		}
		out, err := exec.Command(c, "-c", "import cloudpickle, sys; print(sys.executable)").Output()
		if err == nil {
			return strings.TrimSpace(string(out)), nil
		}
	}
	return "", fmt.Errorf("none of %q can import cloudpickle; `make setup` makes .venv", candidates)
})

// Python returns the interpreter that drivers and workers run on.
func Python(t testing.TB) string {
	t.Helper()
	path, err := python()
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// Eventually waits until done says so, and fails the test with what it last said
// if that takes longer than Patience.
func Eventually(t testing.TB, what string, done func() (bool, string)) {
	t.Helper()
	if state, ok := within(Patience, done); !ok {
		t.Fatalf("%s: not within %v; now: %s", what, Patience, state)
	}
}

// within waits until done says so; state is what it said last.
func within(most time.Duration, done func() (ok bool, state string)) (state string, ok bool) {
	// Asking may start a process, so a long wait asks less often.
	for began := time.Now(); ; time.Sleep(5*time.Millisecond + min(time.Since(began)/10, 200*time.Millisecond)) {
		if ok, state = done(); ok || time.Since(began) > most {
			return state, ok
		}
	}
}

// tellHowToRerun prints, when the test failed, how to run it alone.
func tellHowToRerun(t testing.TB) {
	t.Cleanup(func() {
		if t.Failed() {
			here, _ := os.Getwd()
			t.Logf("again alone: go test -tags long .%s -count=1 -v -run '^%s$'", strings.TrimPrefix(here, Root()), strings.ReplaceAll(t.Name(), "/", "$/^"))
		}
	})
}

// Unshare returns the beginning of a command that runs in new namespaces, such as "--mount", and is root there.
// The test is skipped where the machine does not permit that.
func Unshare(t testing.TB, kind string) []string {
	t.Helper()
	argv := []string{"unshare", kind}
	if os.Geteuid() != 0 {
		argv = append(argv, "--map-root-user")
	}
	if out, err := exec.Command(argv[0], append(argv[1:], "true")...).CombinedOutput(); err != nil {
		t.Skipf("needs root or user namespaces: %v: %s", err, out)
	}
	return argv
}
