package launch

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/rs/zerolog"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"yr/agent/launch/language"
	"yr/agent/launch/program"
	"yr/agent/launch/pyenv"
	"yr/agent/launch/python"
	"yr/pkg/yr"
)

// patience bounds every wait: far more than anything here takes.
const patience = 20 * time.Second

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// A fixture is an open launcher whose workers run the program in $WORK.
type fixture struct {
	t  testing.TB
	l  *Launcher
	mu sync.Mutex

	started map[yr.ID]int
	refused map[yr.ID]error
	exits   map[yr.ID]Exit
	changed chan struct{} // closed and replaced at every callback
}

func newFixture(t testing.TB, edit ...func(*Options)) *fixture {
	f := &fixture{t: t, started: map[yr.ID]int{}, refused: map[yr.ID]error{}, exits: map[yr.ID]Exit{}, changed: make(chan struct{})}
	dir := t.TempDir()
	opt := Options{
		Socket: filepath.Join(dir, "yr.sock"),
		LogDir: filepath.Join(dir, "logs"), RunDir: filepath.Join(dir, "run"),
		Log: zerolog.Nop(), SharedDirs: filepath.Join(dir, "shared"),
		Languages: []language.Language{python.New(python.Options{
			SDKDir: testSDK(t), Interpreter: python3(t), Packages: pyenv.Options{Dir: filepath.Join(dir, "environments")},
		}), program.New("program")},
		OnStarted: func(id yr.ID, pid int, err error) {
			f.change(func() {
				if err != nil {
					f.refused[id] = err
				} else {
					f.started[id] = pid
				}
			})
		},
		OnExit: func(e Exit) { f.change(func() { f.exits[e.Worker] = e }) },
	}
	for _, e := range edit {
		e(&opt)
	}
	before := openFiles(t)
	f.l = New(opt)
	require.NoError(t, f.l.Open(t.Context()))
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), patience)
		defer cancel()
		require.NoError(t, f.l.Close(ctx))
		require.Empty(t, children(t), "processes are left")
		require.LessOrEqual(t, len(openFiles(t)), len(before), "descriptors are left: %v, before: %v", openFiles(t), before)
		left, _ := filepath.Glob(filepath.Join(opt.RunDir, "*"))
		require.Empty(t, left, "run files are left")
	})
	return f
}

// testSDK is a directory with the real template and a stand-in for the rest of the SDK.
func testSDK(t testing.TB) string {
	dir := t.TempDir()
	worker := filepath.Join(dir, "yr", "_worker")
	require.NoError(t, os.MkdirAll(worker, 0o755))
	for to, from := range map[string]string{
		filepath.Join(worker, "template.py"):      "../../sdk/python/yr/_worker/template.py",
		filepath.Join(worker, "preload.py"):       "../../sdk/python/yr/_worker/preload.py",
		filepath.Join(worker, "spare.py"):         "../../sdk/python/yr/_worker/spare.py",
		filepath.Join(worker, "written_pages.py"): "../../sdk/python/yr/_worker/written_pages.py",
		filepath.Join(worker, "main.py"):          "testdata/main.py",
		filepath.Join(worker, "__init__.py"):      "",
		filepath.Join(dir, "yr/__init__.py"):      "",
	} {
		var body []byte
		if from != "" {
			var err error
			body, err = os.ReadFile(from)
			require.NoError(t, err)
		}
		require.NoError(t, os.WriteFile(to, body, 0o600))
	}
	return dir
}

// python3 skips the test where there is none.
func python3(t testing.TB) string {
	path, err := exec.LookPath("python3")
	if err != nil {
		t.Skip("no python3 on PATH")
	}
	return path
}

func (f *fixture) change(how func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	how()
	close(f.changed)
	f.changed = make(chan struct{})
}

// await waits until a callback has made done true.
func (f *fixture) await(what string, done func() bool) {
	f.t.Helper()
	timeout := time.After(patience)
	for {
		f.mu.Lock()
		ok, changed := done(), f.changed
		f.mu.Unlock()
		if ok {
			return
		}
		select {
		case <-changed:
		case <-timeout:
			f.t.Fatalf("%s: not within %v; started %v, refused %v, exits %v", what, patience, f.started, f.refused, f.exits)
		}
	}
}

// start asks for a worker that runs the Python program work.
func (f *fixture) start(work string, edit ...func(*Spec)) yr.ID {
	spec := Spec{Worker: yr.NewID(), Token: "secret", Job: "job-00000001", Note: "pool", Env: map[string]string{"WORK": work}}
	for _, e := range edit {
		e(&spec)
	}
	f.l.Start(spec)
	return spec.Worker
}

func (f *fixture) pid(id yr.ID) int {
	f.t.Helper()
	var pid int
	var refused error
	f.await("start of "+id.String(), func() bool {
		pid, refused = f.started[id], f.refused[id]
		return pid != 0 || refused != nil
	})
	require.NoError(f.t, refused)
	return pid
}

func (f *fixture) exit(id yr.ID) Exit {
	f.t.Helper()
	f.pid(id)
	return f.ended(id)
}

func (f *fixture) ended(id yr.ID) (exit Exit) {
	f.t.Helper()
	f.await("exit of "+id.String(), func() bool {
		exit = f.exits[id]
		return exit.Text != ""
	})
	return exit
}

func (f *fixture) refusal(id yr.ID) error {
	f.t.Helper()
	var pid int
	var refused error
	f.await("refusal of "+id.String(), func() bool {
		pid, refused = f.started[id], f.refused[id]
		return pid != 0 || refused != nil
	})
	require.Zero(f.t, pid, "it started")
	return refused
}

func (f *fixture) output(id yr.ID, ext string) string {
	body, err := os.ReadFile(filepath.Join(f.l.opt.LogDir, "runtime-"+id.String()+ext))
	require.NoError(f.t, err)
	return string(body)
}

// says waits until the worker has printed something that ends in a newline.
func (f *fixture) says(id yr.ID) string {
	f.t.Helper()
	f.pid(id)
	var out string
	eventually(f.t, "output of "+id.String(), func() bool {
		body, _ := os.ReadFile(filepath.Join(f.l.opt.LogDir, "runtime-"+id.String()+".out"))
		out = string(body)
		return strings.HasSuffix(out, "\n")
	})
	return strings.TrimSpace(out)
}

func eventually(t testing.TB, what string, done func() bool) {
	t.Helper()
	for end := time.Now().Add(patience); !done(); time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("%s: not within %v", what, patience)
		}
	}
}

func children(t testing.TB) []int {
	found := []int{}
	entries, err := os.ReadDir("/proc")
	require.NoError(t, err)
	for _, e := range entries {
		if pid, err := strconv.Atoi(e.Name()); err == nil {
			if st, err := readStat(pid); err == nil && st.parent == os.Getpid() {
				found = append(found, pid)
			}
		}
	}
	return found
}

// leaders returns the children that have a session of their own: templates and workers, but no template's spare.
func leaders(t testing.TB) []int {
	return slices.DeleteFunc(children(t), func(pid int) bool {
		st, err := readStat(pid)
		return err != nil || st.session != pid
	})
}

func openFiles(t testing.TB) []string {
	entries, err := os.ReadDir("/proc/self/fd")
	require.NoError(t, err)
	var found []string
	for _, e := range entries {
		if to, err := os.Readlink("/proc/self/fd/" + e.Name()); err == nil && !strings.Contains(to, "eventpoll") && !strings.Contains(to, "eventfd") {
			found = append(found, to)
		}
	}
	return found
}

func alive(pid int) bool {
	st, err := readStat(pid)
	return err == nil && !st.zombie
}
