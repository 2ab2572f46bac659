package harness

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"yr/gateway/client"
	"yr/pkg/edition"
	"yr/pkg/session"
	"yr/pkg/yr"
	"yr/test/harness/lab"
)

// marker is a variable in the environment of everything that a test starts; the
// kernel shows it for every process, so that none can hide by changing its parent.
const marker = "YR_TEST_CLUSTER"

var clusters atomic.Int64

// A Cluster is a prefix directory in which a test starts sessions, one at a time.
type Cluster struct {
	t       testing.TB
	name    string // value of the marker
	Prefix  string
	Env     []string      // NAME=VALUE for all its programs; these win
	Session *session.File // of the last Start

	// Edition is that of its starts and its programs. A test of old defaults or of released binaries clears it.
	Edition edition.Edition

	ruins    map[string]bool // what was left when it could not tidy up
	shm      map[string]bool // files of /dev/shm that its processes had mapped when it was stopped
	host     *lab.Host       // where everything of it runs; nil: in the machine's own network
	mayCrash bool            // the test did something that a daemon answers by giving up
}

// New prepares a cluster that is not started. When the test ends it is stopped,
// and the test fails if anything of it is left.
func New(t testing.TB) *Cluster {
	t.Helper()
	tellHowToRerun(t)
	c := &Cluster{t: t, name: fmt.Sprintf("%d-%d", os.Getpid(), clusters.Add(1)), Prefix: t.TempDir(), shm: map[string]bool{}, ruins: map[string]bool{}}
	c.Edition = edition.Newest
	t.Cleanup(c.mustVanish)
	return c
}

// Start starts a cluster of 4 cores and 4 GiB; more arguments of `yr start` may follow.
func Start(t testing.TB, args ...string) *Cluster {
	t.Helper()
	c := New(t)
	c.MustStart(args...)
	return c
}

// StartWithoutEdition is Start for a test of old defaults.
func StartWithoutEdition(t testing.TB, args ...string) *Cluster {
	t.Helper()
	c := New(t)
	c.Edition = ""
	c.MustStart(args...)
	return c
}

// For returns the same cluster, reporting to a subtest.
func (c *Cluster) For(t testing.TB) *Cluster {
	tellHowToRerun(t)
	return c.reporting(t)
}

func (c *Cluster) reporting(t testing.TB) *Cluster {
	of := *c
	of.t = t
	return &of
}

// MustStart runs `yr start --master` and waits until it returns.
func (c *Cluster) MustStart(args ...string) {
	c.t.Helper()
	all := []string{"start", "--master", "-s", "values.cpu_num=4000", "-s", "values.memory_num=4096"}
	all = slices.Concat(all, c.editionOption(), args)
	// Spawn's ports are fixed, so they would go to whichever daemon of the parallel tests starts while they are free.
	if !strings.Contains(strings.Join(args, " "), "values.actors.ports") {
		all = append(all, "-s", `values.actors.ports=""`)
	}
	if r := c.Yr(all...); r.Code != 0 {
		c.t.Fatalf("yr start: %s", r)
	}
	c.Attach()
}

func (c *Cluster) editionOption() []string {
	if c.Edition == "" {
		return nil
	}
	return []string{"--edition", string(c.Edition)}
}

// Attach finds the session that something else than MustStart has started in Prefix.
func (c *Cluster) Attach() {
	c.t.Helper()
	var err error
	if c.Session, err = session.Latest(c.Prefix); err != nil {
		c.t.Fatal(err)
	}
}

// API returns a client of the daemon; close it, its connection counts as a descriptor.
func (c *Cluster) API() *client.Client { return client.Unix(c.Session.APISocket) }

// Yr runs a yr command in this cluster's prefix and returns how it ended.
func (c *Cluster) Yr(args ...string) Result {
	c.t.Helper()
	return c.Command(append([]string{Binary(c.t), "--log-dir-prefix", c.Prefix}, args...)...).Wait()
}

// MustYr runs a yr command, which must succeed, and returns what it printed.
func (c *Cluster) MustYr(args ...string) string {
	c.t.Helper()
	r := c.Yr(args...)
	if r.Code != 0 {
		c.t.Fatal(r)
	}
	return r.Out
}

// Address is where the node answers HTTP, HOST:PORT.
func (c *Cluster) Address() string {
	c.t.Helper()
	api := c.API()
	defer api.Close()
	nodes, err := api.Nodes(c.t.Context())
	own := slices.IndexFunc(nodes, func(n yr.NodeView) bool { return n.ID == c.Session.Node })
	if own < 0 {
		c.t.Fatalf("node %s is not among %v: %v", c.Session.Node, nodes, err)
	}
	return nodes[own].Address
}

// Stop checks the node's invariants and runs `yr stop`. Both must succeed.
func (c *Cluster) Stop() {
	c.t.Helper()
	if err := c.Check(); err != nil {
		c.t.Error(err)
	}
	c.noteSharedMemory()
	if r := c.Yr("stop"); r.Code != 0 {
		c.t.Errorf("yr stop: %s", r)
	}
}

// PowerOff ends every process at once: none sees another one die.
func (c *Cluster) PowerOff() {
	for all := c.Processes(); len(all) > 0; all = c.Processes() {
		for _, signal := range []syscall.Signal{syscall.SIGSTOP, syscall.SIGKILL} {
			for _, p := range all {
				_ = syscall.Kill(p.PID, signal)
			}
		}
		for _, p := range all {
			Eventually(c.t, "end of a process", func() (bool, string) { return session.Started(p.PID) == 0, p.String() })
		}
	}
	for _, file := range c.left() {
		c.ruins[file] = true
	}
}

// Parent and Child are the two processes of the daemon; after a crash of the
// child, Child changes.
func (c *Cluster) Parent() int { return c.Session.ClusterInfo.Daemon.PID }

// Child is the daemon proper.
func (c *Cluster) Child() int {
	c.t.Helper()
	f, err := session.Latest(c.Prefix)
	if err != nil {
		c.t.Fatal(err)
	}
	return f.ChildPID()
}

// Restarted waits until the parent has replaced the child that was pid, and returns the new one.
func (c *Cluster) Restarted(pid int) int {
	c.t.Helper()
	var now int
	Eventually(c.t, "restart of the daemon", func() (bool, string) {
		now = c.Child()
		return now != 0 && now != pid && session.Started(now) != 0, fmt.Sprintf("pid %d, was %d", now, pid)
	})
	return now
}

// Logs returns the ends of the cluster's log files, for failing tests.
func (c *Cluster) Logs() string {
	var all strings.Builder
	paths, _ := filepath.Glob(filepath.Join(c.Prefix, "2*", "logs", "*"))
	for _, path := range paths {
		body, err := os.ReadFile(path)
		if err != nil || len(body) == 0 {
			continue
		}
		const most = 3000
		from := max(0, len(body)-most)
		if at := crash.FindIndex(body); at != nil {
			from = min(from, at[0])
			body = body[:min(len(body), from+2*most)]
		}
		fmt.Fprintf(&all, "--- %s\n%s\n", filepath.Base(path), body[from:])
	}
	return all.String()
}

// crash is how Go reports that a program made a mistake.
var crash = regexp.MustCompile(`(?m)^.*(panic: |fatal error: |\[signal SIG)`)

// mustNotHaveCrashed fails the test if a daemon ended by its own mistake, although its parent made up for it.
func (c *Cluster) mustNotHaveCrashed() {
	paths, _ := filepath.Glob(filepath.Join(c.Prefix, "2*", "logs", "yr_daemon.log"))
	for _, path := range paths {
		if body, _ := os.ReadFile(path); crash.Match(body) {
			c.t.Errorf("the daemon crashed: %s", crash.Find(body))
		}
	}
}

// mustVanish stops the cluster and fails the test if it leaves anything.
func (c *Cluster) mustVanish() {
	if !c.mayCrash {
		c.mustNotHaveCrashed()
	}
	if c.t.Failed() && c.Session != nil {
		c.t.Log(c.Logs())
	}
	if c.Session != nil && c.Session.Alive() {
		_ = os.WriteFile(c.Session.Dir.NoHandover(), nil, 0o600) // released versions lack the flag
		c.Stop()
	}
	c.Gone()
	for _, p := range c.Processes() {
		_ = syscall.Kill(p.PID, syscall.SIGKILL)
	}
}

// Gone waits until nothing of the cluster is left: no process, socket, shared
// memory, and no file by which programs would look for it.
func (c *Cluster) Gone() {
	c.t.Helper()
	left, gone := within(Patience, func() (bool, string) {
		all := c.left()
		return len(all) == 0, strings.Join(all, "\n")
	})
	if !gone {
		c.t.Errorf("left behind:\n%s", left)
	}
}

func (c *Cluster) left() (left []string) {
	for _, p := range c.Processes() {
		left = append(left, "process "+p.String())
	}
	for path := range c.shm {
		if _, err := os.Stat(path); err == nil {
			left = append(left, "shared memory "+path)
		}
	}
	_ = filepath.WalkDir(c.Prefix, func(path string, entry os.DirEntry, err error) error {
		switch {
		case err != nil:
		case entry.Type()&os.ModeSocket != 0, entry.Name() == session.MasterInfo,
			filepath.Base(filepath.Dir(path)) == "workers":
			left = append(left, "file "+path)
		}
		return nil //nolint:nilerr // what is gone was not left
	})
	if c.Session != nil {
		if dir := filepath.Dir(c.Session.Socket); !strings.HasPrefix(dir, c.Prefix) {
			if _, err := os.Stat(dir); err == nil {
				left = append(left, "directory "+dir)
			}
		}
	}
	return slices.DeleteFunc(left, func(what string) bool { return c.ruins[what] })
}

var inSharedMemory = regexp.MustCompile(`/dev/shm/\S+`)

// noteSharedMemory finds the cluster's own files in /dev/shm, which other programs of the machine use too.
func (c *Cluster) noteSharedMemory() {
	for _, p := range c.Processes() {
		mapped, _ := os.ReadFile(fmt.Sprintf("/proc/%d/maps", p.PID))
		for _, path := range inSharedMemory.FindAll(mapped, -1) {
			c.shm[string(path)] = true
		}
	}
}

// environ is what everything of this cluster is started with.
func (c *Cluster) environ() []string {
	env := []string{
		marker + "=" + c.name,
		"PYTHONPATH=" + filepath.Join(Root(), "sdk", "python"),
		"YR_MASTER_INFO_PATH=" + filepath.Join(c.Prefix, session.MasterInfo),
		"YR_PYTHON=" + Python(c.t),
		"PATH=" + filepath.Dir(Binary(c.t)) + ":" + os.Getenv("PATH"),
		"TMPDIR=" + c.Prefix,
		"PYTHONUNBUFFERED=1",
	}
	for _, pair := range os.Environ() {
		name, _, _ := strings.Cut(pair, "=")
		// Without bytecode, every driver and template would compile the SDK again.
		if !slices.Contains([]string{"PATH", "PYTHONPATH", "TMPDIR", "PYTHONDONTWRITEBYTECODE"}, name) && !strings.HasPrefix(name, "YR_") {
			env = append(env, pair)
		}
	}
	if c.Edition != "" {
		env = append(env, edition.Variable+"="+string(c.Edition))
	}
	if c.host == nil {
		env = append(env, "YR_IP_ADDRESS=127.0.0.1") // a test listens where nobody else gets to
	}
	return append(env, c.Env...)
}

// Command starts a program of this cluster.
func (c *Cluster) Command(argv ...string) *Program {
	c.t.Helper()
	return c.start(exec.Command(argv[0], argv[1:]...))
}
