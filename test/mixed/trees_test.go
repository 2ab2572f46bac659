//go:build long

// This file runs one generated tree on a cluster of its own, and follows its journal.

package mixed

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/tokens"
	"yr/pkg/yr"
	"yr/store"
	"yr/test/harness"
	"yr/test/mixed/tree"
)

const (
	// stall is how long a run may go without an entry in its journal, while no fault is under way.
	// The longest wait with a limit is that of a put, 60 s.
	stall = 70 * time.Second
	// whileFull ends a run that has filled a node and still makes progress, because each refusal takes seconds.
	whileFull = 20 * time.Second
)

// A treeRun is one run of a program. Its soak has the nodes and injects the faults, but runs no programs of its own.
type treeRun struct {
	*soak
	program tree.Program
	checker *tree.Checker
	folder  string // has run.json, the journal and the code

	faultBegun  map[*tree.Fault]bool
	faultActive atomic.Bool
}

// A treeResult is the outcome of a run.
type treeResult struct {
	violation *tree.Violation // nil if the run was right
	faults    []event
}

// runTree runs a program, with or without the faults that it asks for. A violation does not fail the test.
func runTree(t *testing.T, name string, p tree.Program, withFaults bool) (result treeResult) {
	t.Run(name, func(t *testing.T) {
		r := startTree(t, p)
		driver := r.startDriver(withFaults)
		result.violation = r.follow(driver)
		if result.violation != nil {
			r.keepEvidence(result.violation, driver)
		}
		r.awaitFault(driver)
		result.faults = r.events
	})
	return result
}

func startTree(t *testing.T, p tree.Program) *treeRun {
	r := &treeRun{program: p, checker: tree.NewChecker(tree.Expect(p)), faultBegun: map[*tree.Fault]bool{}}
	r.folder = t.TempDir()
	r.soak = &soak{t: t, killed: map[*harness.Node]int{}, Computer: harness.NewComputer(t, p.Cluster.Nodes())}
	r.shape = shape{masters: 1, nodes: p.Cluster.Nodes()}
	if p.Cluster.ThreeMasters {
		r.masters = 3
	}
	r.checker.Excuses = func(e tree.Entry) bool { return excuses(r.history(), p, e) }
	size := r.checker.Node
	settings := []string{
		"-s", fmt.Sprintf("values.tenants.writable_dirs=[%q]", r.folder),
		"-s", fmt.Sprintf("values.packages.dir=%q", filepath.Join(r.Nodes[0].Prefix, "packages")),
		"-s", "values.actors.timeout_seconds=3600", // A method may wait for much other work.
		"-s", fmt.Sprint("values.shared_memory_num=", size.Store/tree.MB+1),
		"-s", fmt.Sprint("values.ds_worker.spill=", p.Cluster.SpillsKeys),
	}
	for _, n := range r.Nodes {
		n.CPU, n.Memory = size.CPU, size.Memory
		n.Token, n.Env = tlsToken, []string{store.PoisonVariable + "=1", "OPENBLAS_NUM_THREADS=1"}
	}
	r.StartMasters(r.masters, settings...)
	r.Join(r.Nodes[r.masters:], settings...)
	r.Whole()
	r.usable = r.Alive()
	return r
}

// startDriver writes the files of the run to its folder, which all tenants may use, and starts the first driver.
func (r *treeRun) startDriver(withFaults bool) *harness.Program {
	t, home := r.t, r.Nodes[r.program.Cluster.Home]
	code := filepath.Join(r.folder, "code")
	require.NoError(t, os.CopyFS(code, os.DirFS(filepath.Join(harness.Root(), "test", "mixed", "programs"))))
	authority, err := os.ReadFile(filepath.Join(home.Prefix, "data", "tls", "ca.crt"))
	require.NoError(t, err)
	var sockets []string
	for _, n := range r.Nodes {
		sockets = append(sockets, n.Session.Socket)
	}
	run, _ := json.Marshal(harness.JSON{
		"program": r.program, "faults": withFaults, "code": code, "tokens": r.issueTokens(), "sockets": sockets,
		"frontend": home.Host.Address + ":" + home.Session.ClusterInfo.ForJoin["frontend.port"], "authority": string(authority),
	})
	for name, content := range map[string][]byte{"run.json": run, "journal": nil} {
		require.NoError(t, os.WriteFile(filepath.Join(r.folder, name), content, 0o600))
		require.NoError(t, os.Chmod(filepath.Join(r.folder, name), 0o666)) //nolint:gosec // Each tenant has its own user.
	}
	require.NoError(t, os.Chmod(r.folder, 0o777)) //nolint:gosec // the same
	return home.Command("env", "--chdir="+code, "YR_AGENT_SOCKET="+home.Session.Socket,
		harness.Python(t), "-c", "import tree; tree.main()", r.folder, r.program.Tenant, "", "")
}

func (r *treeRun) issueTokens() map[string]string {
	issued := map[string]string{"": tlsToken}
	for _, name := range []string{"shop", "lab"} {
		if strings.Contains(r.program.String(), `"`+name+`"`) {
			issued[name] = r.Nodes[0].Issue(yr.Tenant(name), tokens.Developer, 0).Text
		}
	}
	return issued
}

// follow checks the journal while the driver runs, and returns the first violation.
func (r *treeRun) follow(driver *harness.Program) *tree.Violation {
	file, err := os.Open(filepath.Join(r.folder, "journal"))
	require.NoError(r.t, err)
	defer file.Close()
	journal, progress, began := tree.Reader{Journal: file}, time.Now(), now()
	var filled time.Time // when a step has first filled a node
	for running := true; running; {
		running = driver.Pause(100)
		entries, err := journal.NewEntries()
		require.NoError(r.t, err)
		for _, e := range entries {
			if v := r.checker.Check(e); v != nil {
				return v
			}
			if progress = time.Now(); e.Event == "fault" {
				r.beginFault(e)
			}
			if e.Event == "refused" && filled.IsZero() {
				filled = progress
			}
			if !filled.IsZero() && progress.Sub(filled) > whileFull {
				return nil
			}
		}
		if r.faultActive.Load() && !r.isDraining() {
			progress = time.Now()
			continue
		}
		if time.Since(progress) > stall {
			return symptom(tree.Hang, "nothing has happened for %v; %s", stall, r.checker.Unfinished())
		}
		if v := r.checkHeaps(); v != nil {
			return v
		}
	}
	if end := driver.Wait(); end.Code != 0 {
		e := tree.Entry{Event: "error", Operation: "session", Text: end.String(), Began: float64(began), Ended: float64(now())}
		return r.checker.Check(withCode(e))
	}
	if err := r.Check(); err != nil {
		return symptom(tree.Broken, "%v", err)
	}
	return nil
}

func symptom(s tree.Symptom, format string, args ...any) *tree.Violation {
	return &tree.Violation{Symptom: s, Entry: tree.Entry{Text: fmt.Sprintf(format, args...)}}
}

// checkHeaps collects the garbage of daemons that have become large, and fails if too much is left.
func (r *treeRun) checkHeaps() *tree.Violation {
	for _, n := range r.Nodes {
		status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", n.Child()))
		_, field, _ := strings.Cut(string(status), "RssAnon:")
		var kilobytes int
		if _, _ = fmt.Sscan(field, &kilobytes); kilobytes*tree.KB < r.checker.MaxHeap {
			continue
		}
		api := n.API()
		heap, err := api.GC(r.t.Context())
		api.Close()
		if err == nil && float64(heap["live_heap_bytes"]) > float64(r.checker.MaxHeap) {
			return symptom(tree.Growth, "the daemon of node %s has a heap of %d MB", n.Name, heap["live_heap_bytes"]/tree.MB)
		}
	}
	return nil
}

// beginFault injects the fault that a step asks for, unless another is under way or another copy has asked for it.
// The entry's text is the file that tells the step that the fault is over.
func (r *treeRun) beginFault(e tree.Entry) {
	step, _ := r.program.At(e.Path)
	over := func() { _ = os.WriteFile(e.Text, nil, 0o600) }
	if r.faultBegun[step.Fault] || r.faultActive.Swap(true) {
		over()
		return
	}
	r.faultBegun[step.Fault] = true
	r.checker.Disrupted = r.checker.Disrupted || !slices.Contains(harmlessFaults, step.Fault.Name)
	r.random = rand.New(rand.NewPCG(step.Fault.Seed, 0))
	go func() {
		defer over()
		defer r.faultActive.Store(false)
		r.faults()[step.Fault.Name]()
	}()
}

// isDraining reports whether a drain is under way, which waits for the program and therefore explains no hang.
func (r *treeRun) isDraining() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.ContainsFunc(r.events, func(e event) bool { return e.effect == moves && e.ended == never })
}

// awaitFault ends the driver with its children, and waits for the end of the last fault.
func (r *treeRun) awaitFault(driver *harness.Program) {
	_ = syscall.Kill(-driver.PID(), syscall.SIGKILL)
	for r.faultActive.Load() {
		time.Sleep(100 * time.Millisecond)
	}
}

// keepEvidence adds what the cluster's work waits for to a violation, and saves the logs and the journal.
func (r *treeRun) keepEvidence(v *tree.Violation, driver *harness.Program) {
	kept := filepath.Join(harness.Root(), "build", "test", "trees", strings.ReplaceAll(r.t.Name(), "/", "-"))
	require.NoError(r.t, os.RemoveAll(kept))
	r.copyLogs(kept)
	journal, _ := os.ReadFile(filepath.Join(r.folder, "journal"))
	files := map[string]string{"journal": string(journal), "program.json": r.program.String()}
	if v.Symptom == tree.Hang {
		for _, list := range []string{"nodes", "workers", "calls", "tasks", "jobs"} {
			files["lists"] += r.Nodes[0].Yr("list", list).Out
		}
	}
	driver.Signal(syscall.SIGABRT) // It prints its stacks.
	driver.Pause(300)
	driver.Signal(syscall.SIGKILL)
	files["driver"] = driver.Wait().String()
	for name, text := range files {
		require.NoError(r.t, os.WriteFile(filepath.Join(kept, name), []byte(text), 0o600))
	}
	v.Text += fmt.Sprintf("\neach node has %+v; the logs and the journal are in %s", r.checker.Node, kept)
}
