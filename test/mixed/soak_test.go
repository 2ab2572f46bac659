//go:build long

// This file starts the cluster, and has the course of the test.

package mixed

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"yr/pkg/tokens"
	"yr/pkg/yr"
	"yr/store"
	"yr/test/harness"
	"yr/test/harness/fault"
	"yr/test/harness/lab"
)

const (
	masters = 3 // A fourth node joins and leaves.
	storeMB = 32
	// hang is when a program or a command is aborted. The programs' own timeouts come first, and say more.
	hang = 6 * time.Minute
)

// A soak is one run of the test.
type soak struct {
	*harness.Computer
	t        *testing.T
	seed     uint64
	random   *rand.Rand // chooses the faults
	released string     // the binary of the last release; empty: no upgrades
	imageDir string
	image    string // empty: no containers
	tenants  []*tenant
	volumes  []*fault.Volume // of the masters' data directories
	// wrongFile has a line for each wrong result that any process has seen.
	wrongFile string

	mu           sync.Mutex
	events       []event
	unexplained  []string        // one line for each report that has failed the test
	usable       []*harness.Node // where programs may start
	unsuccessful map[string]int  // reports by kind and error
	wrongRead    int             // bytes of wrongFile that were reported
}

func TestMain(m *testing.M) {
	lab.Enter()
	m.Run()
}

func TestMixedProgramsUnderFaults(t *testing.T) {
	length, err := time.ParseDuration(cmp.Or(os.Getenv("YR_SOAK_SECONDS"), "120") + "s")
	require.NoError(t, err)
	s := startSoak(t)
	s.forEachTenant(func(of *tenant) { s.run(of, "deploy", nil) })
	require.False(t, t.Failed())

	s.underLoad(func() {
		s.injectFaults(time.Now().Add(length))
		// A slow machine may have finished few programs by now.
		for end := time.Now().Add(hang); len(s.withoutProgress()) > 0 && time.Now().Before(end); {
			s.pause(s.anyNode())
		}
	})
	assert.Empty(t, s.withoutProgress(), "work that never succeeded")

	time.Sleep(aftermath * time.Second) // From here on, no fault explains an error.
	s.forEachTenant(func(of *tenant) {
		s.run(of, "work", nil)
		s.run(of, "clean", nil)
		t.Logf("steps of %s that succeeded: %v", of.name, of.succeeded)
	})
	t.Logf("%d faults; other outcomes: %v", len(s.events), s.unsuccessful)
	// A worker whose start was slow, as on a busy machine, stays for up to five minutes.
	for end := time.Now().Add(hang); len(s.stillHeld()) > 0 && time.Now().Before(end); {
		time.Sleep(time.Second)
	}
	assert.Empty(t, s.stillHeld(), "memory and resources that were not returned")
}

func startSoak(t *testing.T) *soak {
	if err := lab.Available(); err != nil {
		t.Skip(err)
	}
	// lab.Enter has mounted a tmpfs there. On a disk that others keep busy, slow syncs would be faults of their own.
	t.Setenv("TMPDIR", "/run")
	seed := fault.Seed()
	t.Logf("SEED=%d", seed)
	s := &soak{
		t: t, seed: seed, random: rand.New(rand.NewPCG(seed, 0)), released: os.Getenv("YR_TEST_RELEASED"),
		imageDir: t.TempDir(), unsuccessful: map[string]int{},
	}
	t.Cleanup(s.unmountVolumes)
	s.Computer = harness.NewComputer(t, masters+1)
	t.Run("with disk faults", s.mountVolumes)
	s.wrongFile = filepath.Join(t.TempDir(), "wrong")
	t.Cleanup(s.keepLogs)
	for _, n := range s.Nodes {
		n.Env = []string{store.PoisonVariable + "=1", "TEST_WRONG_RESULTS=" + s.wrongFile}
	}
	t.Run("with upgrades", func(t *testing.T) {
		if s.released == "" {
			t.Skip("no upgrades in the mixed test: YR_TEST_RELEASED does not name the binary of the last release")
		}
		require.FileExists(t, s.released)
		for _, n := range s.Nodes[:masters] {
			n.Binary = s.released
		}
	})
	s.StartMasters(masters, s.settings(s.Nodes[0])...)
	s.Whole()
	s.usable = s.Alive()
	t.Run("with containers", s.buildImage)
	for i, name := range []string{"shop", "bank"} {
		s.tenants = append(s.tenants, &tenant{
			name: name, token: s.Nodes[0].Issue(yr.Tenant(name), tokens.Developer, 0).Text, folder: t.TempDir(),
			seed: seed * 10_000, random: rand.New(rand.NewPCG(seed, uint64(i+1))), succeeded: map[string]int{},
		})
	}
	return s
}

func (s *soak) settings(n *harness.Node) []string {
	return []string{
		"-s", fmt.Sprint("values.shared_memory_num=", storeMB),
		"-s", "values.ds_worker.spill=true",
		"-s", fmt.Sprintf("ds_worker.args.spill_directory=%q", filepath.Join(n.Prefix, "spill")),
		"-s", "values.containers.disk_mb=0",
		"-s", fmt.Sprintf("values.containers.host_dirs=[%q]", s.imageDir),
		"-s", fmt.Sprintf("values.packages.dir=%q", filepath.Join(n.Prefix, "packages")),
	}
}

// start starts a node of the running cluster, with the settings for its binary.
func (s *soak) start(n *harness.Node) {
	if n == s.Nodes[masters] {
		n.Join(s.settings(n)...)
		return
	}
	var addresses []string
	for _, master := range s.Nodes[:masters] {
		addresses = append(addresses, master.Host.Address)
	}
	n.StartMaster(append(s.settings(n), "--masters", strings.Join(addresses, ","))...)
}

func (s *soak) buildImage(t *testing.T) {
	views, err := s.Nodes[0].Views()
	require.NoError(t, err)
	if views[0].Labels["sandbox.runtime"] == "" {
		t.Skip("no containers in the mixed test: they need root, writable cgroups and runc")
	}
	archive := filepath.Join(s.imageDir, "python.tar")
	const source = "import sys, container_lab as lab; lab.Registry().save(sys.argv[1], 'mixed', lab.python_layer())"
	build := exec.Command(harness.Python(t), "-c", source, archive)
	build.Dir = filepath.Join(harness.Root(), "test", "containers")
	out, err := build.CombinedOutput()
	require.NoError(t, err, string(out))
	s.image = "oci-archive:" + archive
}

func (s *soak) forEachTenant(do func(*tenant)) {
	var all sync.WaitGroup
	for _, of := range s.tenants {
		all.Go(func() { do(of) })
	}
	all.Wait()
}

// underLoad has each tenant run one program after another until do returns.
func (s *soak) underLoad(do func()) {
	var done atomic.Bool
	var load sync.WaitGroup
	defer load.Wait()
	defer done.Store(true)
	defer s.Repair() // in case do ends the test while a node is paused
	for _, of := range s.tenants {
		load.Go(func() {
			for !done.Load() {
				s.run(of, "work", nil)
			}
		})
	}
	do()
}

// zeroWhenIdle are the counters of what a node holds for programs.
var zeroWhenIdle = []string{"calls", "workers", "instances", "objects", "loans", "store_live_bytes", "inline_bytes", "disk_objects"}

func (s *soak) stillHeld() (held []string) {
	for _, n := range s.Alive() {
		counters, err := n.Footprint()
		require.NoError(s.t, err)
		for _, name := range zeroWhenIdle {
			require.Contains(s.t, counters, name)
			if counters[name] > 0 {
				held = append(held, fmt.Sprintf("node %s: %s is %d", n.Name, name, counters[name]))
			}
		}
	}
	views, err := s.Nodes[0].Views()
	require.NoError(s.t, err)
	for _, v := range views {
		if !maps.Equal(v.Available, v.Capacity) {
			held = append(held, fmt.Sprintf("node %s: only %v of %v is available", v.ID, v.Available, v.Capacity))
		}
	}
	return held
}

// copyLogs copies the logs of the sessions that the nodes still have. A node deletes its older sessions when it starts.
func (s *soak) copyLogs(dir string) {
	for _, n := range s.Nodes {
		sessions, _ := filepath.Glob(filepath.Join(n.Prefix, "2*"))
		for _, session := range sessions {
			logs := os.DirFS(filepath.Join(session, "logs"))
			assert.NoError(s.t, os.CopyFS(filepath.Join(dir, n.Name, filepath.Base(session)), logs))
		}
	}
}

// keepLogs saves the nodes' logs after a failure, and lists of what the nodes hold.
func (s *soak) keepLogs() {
	if !s.t.Failed() {
		return
	}
	kept := filepath.Join(harness.Root(), "build", "test", fmt.Sprint("mixed-", s.seed))
	assert.NoError(s.t, os.RemoveAll(kept))
	s.copyLogs(kept)
	for _, n := range s.Alive() {
		for _, list := range []string{"objects", "calls", "workers", "instances", "groups", "streams"} {
			assert.NoError(s.t, os.WriteFile(filepath.Join(kept, n.Name, list), []byte(n.Yr("list", list).Out), 0o600))
		}
	}
	for _, list := range []string{"workers", "instances"} {
		s.t.Logf("%s that are left:\n%s", list, s.Nodes[0].Yr("list", list).Out)
	}
	s.t.Logf("unexplained:\n%s", strings.Join(s.unexplained, "\n"))
	s.t.Logf("the nodes' logs are in %s; to repeat the run: make soak-mixed SEED=%d", kept, s.seed)
}
