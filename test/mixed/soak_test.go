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
	"slices"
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
	"yr/test/harness/seeds"
)

const (
	storeMB = 32
	// hang is when a program or a command is aborted. The programs' own timeouts come first, and say more.
	hang = 6 * time.Minute
)

// A soak is the run of the test on one shape.
type soak struct {
	*harness.Computer
	choices
	t          *testing.T
	seed       uint64
	random     *rand.Rand // chooses the faults
	released   string     // the binary of the last release; empty: no node can run it
	imageDir   string
	image      string // empty: no containers
	tenants    []*tenant
	auditor    *tenant               // checks its keys after every fault
	volumes    []*fault.Volume       // of the masters' data directories
	killed     map[*harness.Node]int // the daemons that the present fault has killed, by process ID
	setsClocks bool
	// runawayToken is that of the tenant lab. It is empty without hasRunaway.
	runawayToken string
	// faultCount counts a fault of several nodes once.
	faultCount int
	// sharedDir is where the workers of all tenants may write. It contains usedDir, wrongFile and the tenants' folders.
	sharedDir string
	// usedDir has a file for each step, to which its workers append the names of their nodes.
	usedDir string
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
	seeds.Run(t, 1, func(t *testing.T, seed uint64) {
		chosen := chooseShapes(t, seed)
		for _, shape := range chosen {
			t.Run(shape.name, func(t *testing.T) { startSoak(t, seed, shape).runFor(length / time.Duration(len(chosen))) })
		}
	})
}

func (s *soak) runFor(length time.Duration) {
	t := s.t
	if !s.dataOnly() {
		s.forEachTenant(func(of *tenant) { s.run(of, "deploy") })
	}
	s.run(s.auditor, "audit")
	require.False(t, t.Failed())

	s.underLoad(func() {
		s.injectFaults(time.Now().Add(length))
		// A slow machine may have finished few programs by now.
		for end := time.Now().Add(hang); len(s.withoutProgress()) > 0 && time.Now().Before(end); {
			s.pause(s.anyNode())
		}
	})
	s.setUsable(s.Alive())
	assert.Empty(t, s.withoutProgress(), "work that never succeeded")

	time.Sleep(aftermath * time.Second) // From here on, no fault explains an error.
	s.forEachTenant(func(of *tenant) {
		s.run(of, "work")
		s.run(of, "clean")
		t.Logf("steps of %s that succeeded: %v", of.name, of.succeeded)
	})
	s.run(s.auditor, "clean")
	t.Logf("%d faults; other outcomes: %v", s.faultCount, s.unsuccessful)
	// A worker whose start was slow, as on a busy machine, stays for up to five minutes.
	for end := time.Now().Add(hang); len(s.stillHeld()) > 0 && time.Now().Before(end); {
		time.Sleep(time.Second)
	}
	assert.Empty(t, s.stillHeld(), "memory and resources that were not returned")
	s.checkInvariants()
}

func startSoak(t *testing.T, seed uint64, shape shape) *soak {
	if err := lab.Available(); err != nil {
		t.Skip(err)
	}
	// lab.Enter has mounted a tmpfs there. On a disk that others keep busy, slow syncs would be faults of their own.
	t.Setenv("TMPDIR", "/run")
	t.Setenv("YR_EDITION", "") // make names the newest, for which the last release would refuse the test's own clients.
	s := &soak{
		t: t, choices: choose(seed), seed: seed, random: rand.New(rand.NewPCG(seed, 0)), released: os.Getenv("YR_TEST_RELEASED"),
		imageDir: t.TempDir(), unsuccessful: map[string]int{}, killed: map[*harness.Node]int{},
	}
	s.shape = shape
	if s.dataOnly() { // Workers of dscli have no TLS, and run no user code.
		s.options = slices.DeleteFunc(s.options, func(o string) bool { return o != "clock" && o != "second_holder" })
	}
	t.Logf("SEED=%d: %s", seed, s.describe())
	if s.language != "python" {
		t.Run("in "+s.language, s.buildDriver)
	}
	if s.has("clock") {
		t.Run("with clock steps", s.tryClock)
	}
	t.Cleanup(s.unmountVolumes)
	s.Computer = harness.NewComputer(t, s.nodes+1)
	t.Run("with disk faults", s.mountVolumes)
	s.sharedDir = t.TempDir()
	s.wrongFile, s.usedDir = filepath.Join(s.sharedFolder("results"), "wrong"), s.sharedFolder("used")
	require.NoError(t, os.WriteFile(s.wrongFile, nil, 0o600))
	require.NoError(t, os.Chmod(s.wrongFile, 0o666)) //nolint:gosec // the tenants are other users
	t.Cleanup(s.keepLogs)
	for _, n := range s.Nodes {
		n.Env = []string{store.PoisonVariable + "=1", "TEST_WRONG_RESULTS=" + s.wrongFile, "TEST_USED_NODES=" + s.usedDir}
	}
	if !s.has(editionOption) {
		s.SetEdition("")
	}
	if s.dataOnly() {
		s.released = ""
	} else {
		t.Run("with upgrades", s.useLastRelease)
	}
	s.startCluster()
	s.Whole()
	s.usable = s.Alive()
	s.tenants, s.auditor = []*tenant{s.newTenant("shop", 1), s.newTenant("bank", 2)}, s.newTenant("auditor", 3)
	s.tenants[1].language = s.language
	if !s.dataOnly() {
		t.Run("with containers", s.buildImage)
		for _, of := range s.tenants {
			of.token = s.Nodes[0].Issue(yr.Tenant(of.name), tokens.Developer, 0).Text
		}
	}
	if s.hasRunaway() {
		s.runawayToken = s.Nodes[0].Issue("lab", tokens.Developer, 0).Text
	}
	return s
}

// sharedFolder makes a folder in which every tenant's workers may create files, whichever user they are.
func (s *soak) sharedFolder(name string) string {
	folder := filepath.Join(s.sharedDir, name)
	require.NoError(s.t, os.Mkdir(folder, 0o700))
	require.NoError(s.t, os.Chmod(folder, 0o777)) //nolint:gosec // the tenants are other users
	return folder
}

func (s *soak) newTenant(name string, number uint64) *tenant {
	return &tenant{
		name: name, language: "python", folder: s.sharedFolder(name), succeeded: map[string]int{},
		seed: s.seed * 10_000, random: rand.New(rand.NewPCG(s.seed, number)),
	}
}

func (s *soak) buildDriver(t *testing.T) {
	sdk := "cpp/sdk/lib/libyr-api.so"
	if s.language == "java" {
		sdk = "java/pom.xml"
	}
	if _, err := os.Stat(filepath.Join(harness.Root(), "build", sdk)); err != nil {
		s.language = "python"
		t.Skip("only Python in the mixed test: the other SDKs are not built; type `make sdks`")
	}
	out, err := exec.Command("make", "-C", filepath.Join(harness.Root(), "test"), "mixed-"+s.language).CombinedOutput()
	require.NoError(t, err, string(out))
}

func (s *soak) useLastRelease(t *testing.T) {
	if s.released == "" {
		t.Skip("no upgrades in the mixed test: YR_TEST_RELEASED does not name the binary of the last release")
	}
	require.FileExists(t, s.released)
	if s.has(editionOption) { // until upgradeAll
		s.SetEdition(editionOf(t, s.released))
	}
	for _, n := range s.Nodes[:s.nodes] {
		n.Binary = s.released
	}
}

func (s *soak) settings(n *harness.Node) []string {
	all := []string{
		"-s", fmt.Sprint("values.shared_memory_num=", s.memoryMB()),
		"-s", "values.ds_worker.spill=true",
		"-s", fmt.Sprintf("ds_worker.args.spill_directory=%q", filepath.Join(n.Prefix, "spill")),
		"-s", fmt.Sprint("ds_worker.args.second_holder=", s.has("second_holder")),
		"-s", "values.containers.disk_mb=0",
		"-s", fmt.Sprintf("values.containers.host_dirs=[%q]", s.imageDir),
		"-s", fmt.Sprintf("values.packages.dir=%q", filepath.Join(n.Prefix, "packages")),
	}
	if s.hasRunaway() {
		all = append(all, "-s", fmt.Sprint("ds_worker.args.spill_size_limit=", sharedDiskMB<<20))
	}
	if s.has("token_auth") {
		all = append(all, "-s", "values.frontend.enable_function_token_auth=true")
	}
	if s.has(editionOption) {
		all = append(all, "-s", fmt.Sprintf("values.tenants.writable_dirs=[%q]", s.sharedDir))
	}
	return all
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
	defer s.setUsable(s.Nodes[:1]) // in case do ends the test while programs wait for a node
	defer done.Store(true)
	defer s.Repair() // in case do ends the test while a node is paused
	for _, of := range s.tenants {
		load.Go(func() {
			for !done.Load() {
				s.run(of, "work")
			}
		})
	}
	if s.hasRunaway() {
		load.Go(func() { s.runAway(&done) })
	}
	do()
}

func (s *soak) setUsable(nodes []*harness.Node) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.usable = slices.Clone(nodes)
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
		if s.dataOnly() {
			sessions, _ = filepath.Glob(filepath.Join(n.Prefix, "worker"))
		}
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
	kept := filepath.Join(harness.Root(), "build", "test", fmt.Sprint("mixed-", s.seed, "-", s.name))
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
	s.t.Logf("the nodes' logs are in %s; to repeat the run: make soak-mixed SEED=%d YR_SOAK_SHAPES=%s", kept, s.seed, s.name)
}
