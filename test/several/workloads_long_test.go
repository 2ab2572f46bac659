//go:build long

package several

import (
	_ "embed" // workloads.py
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/datadir"
	"yr/pkg/edition"
	"yr/pkg/yr"
	"yr/test/harness"
	"yr/test/harness/fault"
)

//go:embed workloads.py
var workloadsProgram string

// underLoad has services, tasks, actors, keys and calls used on a node while something happens. If it is calm, nothing may fail.
func underLoad(t *testing.T, on *harness.Node, function string, calm bool, happen func()) {
	t.Helper()
	folder, mood := t.TempDir(), map[bool]string{true: "calm", false: "rough"}[calm]
	name := fmt.Sprint("round", time.Now().UnixNano())
	load := on.Python(workloadsProgram, folder, name, on.Frontend().URL(), function, mood, on.Session.DataDir)
	load.SaysWithin(5*time.Minute, "working") // it first starts a process of every kind, also on a machine that is overloaded
	happen()
	require.NoError(t, os.WriteFile(filepath.Join(folder, name+".stop"), nil, 0o600))
	r := load.WaitFor(5 * time.Minute)
	require.Zero(t, r.Code, r)
	t.Log(r.Out)
}

func homesOfProjects(asked *harness.Node) map[string]bool {
	homes := map[string]bool{}
	for _, rest := range strings.Split(asked.MustYr("tasks", "projects", "-o", "json"), `"home": "`)[1:] {
		homes[rest[:1]] = true
	}
	return homes
}

// Without YR_LONG only the home of tasks and the node that is no master have their turn.
func TestLongEachNodeInTurnIsDrainedStoppedAndStarted(t *testing.T) {
	t.Parallel()
	c := harness.StartComputer(t, 3, 1)
	c.Nodes[0].Frontend().Register("warm", harness.JSON{"minInstance": 2})
	first := hold(t, c.Nodes[0], "d")
	require.Equal(t, "1", first.end(c.Nodes[0]))
	turns := []*harness.Node{homeOfTasks(c, c.Nodes[0]), c.Nodes[3]}
	if harness.Soak() {
		turns = append(turns, c.Others(turns...)...)
	}
	for _, n := range turns {
		front, stays := c.Others(n)[0], c.Others(n)[1]
		own := n.Frontend()
		own.Register("of-"+n.Name, nil)
		own.Run("of-"+n.Name, "1").Is("1")
		task := hold(t, front, stays.Name)
		job := submitUntil(n, stays, task.folder+"/end")
		underLoad(t, front, "of-"+n.Name, true, func() {
			front.MustYr("drain", "--timeout", "100s", n.Name)
			n.MustYr("stop")
			c.Again(n)
			front.MustYr("uncordon", n.Name)
			c.Whole()
		})
		require.Equal(t, "1", task.end(front))
		front.JobIs(job, yr.SubmissionSucceeded)
		require.Equal(t, "begun\nended\n", front.JobSays(job, "ended"))
		front.Frontend().Until("warm", func(v yr.ServiceView) bool { return v.Instances == 2 })
	}
}

// threeHomes deploys number, until homes has a project for each master.
const threeHomes = `
from yr._tasks import client

def number(n):
    return n, yr.tasks.current().number

def task(function, project, **needs):
    return yr.task(project=project, concurrency=1, **{"cpu": 300, "memory": 128, "resources": {"d": 1}, **needs})(function)

yr.init()
for n in range(19):  # in so many shares that every master has one
    task(number, f"p{n}").resume()  # makes the project, and unlike deploy() starts no worker
while len(homes := {one["home"]: one["name"] for one in client.get("/projects")}) < 3:
    time.sleep(0.05)
`

// Only node d runs these tasks: first a backlog has all of it, then a parent.
const sharedRoom = `
def hog(_):
    time.sleep(0.1)

def fills(project):
    return task(number, project).start(2).result()

task(hog, homes["a"], resources={"d": 100}).map(range(6000))[0].result()
assert task(number, homes["b"]).start(1).result(60) == (1, 1)
assert any(yr.tasks.search(name="hog", state="waiting"))
memory = next(node["capacity"]["Memory"] for node in yr.resources() if node["id"] == "d")
assert task(fills, homes["c"], memory=memory).start(homes["b"]).result(60) == (2, 1)
`

func TestLongTasksOfDifferentMastersShareAFullNode(t *testing.T) {
	t.Parallel()
	r := harness.StartComputer(t, 3, 1).Nodes[3].Python(threeHomes + sharedRoom).WaitFor(3 * time.Minute)
	require.Zero(t, r.Code, r)
}

// A parent sleeps for a child whose master is lost while it runs.
const oneHomeLost = `
folder, spared = sys.argv[1:3]

def until(name):
    while not os.path.exists(f"{folder}/{name}"):
        time.sleep(0.02)

def held():
    open(folder + "/begun", "w").close()
    until("end")
    return yr.tasks.current().number

def parent(project):
    child = task(held, project).start()
    yr.tasks.join([child])
    return child.result(), yr.tasks.current().number

lost = min(set(homes) - {spared})
waits = task(parent, homes[spared]).start(homes[lost])
until("begun")
accepted = task(number, homes[lost]).options(delay=1).map(range(20))
print("power off", lost, flush=True)
until("off")
assert task(number, homes[spared]).start(7).result() == (7, 1)
print("the others go on", flush=True)
until("end")
assert yr.tasks.results(accepted) == [(n, 1) for n in range(20)]
assert waits.result() == (1, 1), "both attempts are the first"
assert len(list(yr.tasks.search())) == 23
`

func TestLongTasksOfOtherMastersGoOnWhenOneIsLost(t *testing.T) {
	t.Parallel()
	c := harness.StartComputer(t, 3, 1)
	d, folder := c.Nodes[3], t.TempDir()
	program := d.Python(threeHomes+oneHomeLost, folder, c.Leader().Name)
	lost := c.Node(strings.TrimPrefix(program.Says("power off"), "power off "))
	lost.PowerOff()
	require.NoError(t, os.WriteFile(folder+"/off", nil, 0o600))
	program.Says("the others go on")
	require.NoError(t, os.WriteFile(folder+"/end", nil, 0o600))
	r := program.WaitFor(2 * time.Minute)
	require.Zero(t, r.Code, r)

	c.Again(lost)
	harness.Eventually(t, "the master that is back has projects again", func() (bool, string) { return homesOfProjects(d)[lost.Name], "" })
}

func TestLongAnAttemptEndsBeforeTheNextBeginsWhenItsDaemonStandsStill(t *testing.T) {
	t.Parallel()
	c := harness.StartComputer(t, 1, 2)
	task := hold(t, c.Nodes[0], harness.Far)
	still := c.Node(task.attempts(1)[0])
	daemon := still.Child()
	require.NoError(t, fault.Pause(daemon))
	defer syscall.Kill(daemon, syscall.SIGCONT)
	require.Equal(t, []string{still.Name, c.Others(c.Nodes[0], still)[0].Name}, task.attempts(2))
	require.Equal(t, "2", task.end(c.Nodes[0]))
}

const leaveIdleWorker = `
@yr.task(resources={"b": 1})
def pid():
    return os.getpid()

yr.init()
print(pid.start().result())
`

// The daemon may hold work for that worker, and would deliver it after the attempt has been repeated elsewhere.
func TestLongAnIdleTaskWorkerEndsWhenItsDaemonStandsStill(t *testing.T) {
	t.Parallel()
	c := harness.StartComputer(t, 1, 1)
	stat := filepath.Join("/proc", strings.TrimSpace(c.Nodes[0].Run(leaveIdleWorker)), "stat")
	require.FileExists(t, stat)
	daemon := c.Nodes[1].Child()
	require.NoError(t, fault.Pause(daemon))
	defer syscall.Kill(daemon, syscall.SIGCONT)
	harness.Eventually(t, "the end of the worker", func() (bool, string) {
		state, err := os.ReadFile(stat)
		return err != nil || strings.Contains(string(state), ") Z "), string(state)
	})
}

// YR_FAULTS (1000) happen, ten to a load. The load's own node is spared.
func TestWorkloadsUnderFaults(t *testing.T) {
	onlyLong(t)
	faults, err := strconv.Atoi(os.Getenv("YR_FAULTS"))
	if err != nil {
		faults = 1000
	}
	c := harness.StartComputer(t, 3, 1)
	front := c.Nodes[3]
	s := fault.Schedule{
		Seed: fault.Seed(), Count: 10,
		Lasts: [2]time.Duration{time.Second, 9 * time.Second}, Pauses: [2]time.Duration{0, 2 * time.Second},
		Settled: c.Recovered,
	}
	for _, n := range c.Others(front) {
		s.Menu = append(append(s.Menu, toDaemon(c, n)...), toMachine(c, n)...)
	}
	front.Frontend().Register("warm", harness.JSON{"minInstance": 2})
	for ; faults > 0; faults, s.Seed = faults-s.Count, s.Seed+1 {
		t.Log(fault.SeedVariable, s.Seed)
		underLoad(t, front, "warm", false, func() {
			happened, err := s.Run(t.Context())
			require.NoError(t, err)
			for _, f := range happened {
				t.Log(f.Name)
			}
		})
	}
}

// releasedEdition is the newest edition of the last release.
const releasedEdition = "0.5"

// YR_TEST_RELEASED is the binary of the last release.
func TestLongAnUpgradeNodeByNodeLosesNothing(t *testing.T) {
	released := os.Getenv("YR_TEST_RELEASED")
	if released == "" {
		t.Skip("the steps upgrade and faults build the last release and run it")
	}
	c := harness.NewComputer(t, 5)
	c.SetEdition(releasedEdition)
	for _, n := range c.Nodes {
		n.Binary = released
	}
	late := c.Nodes[4]
	c.Nodes = c.Nodes[:4]
	c.StartMasters(3)
	c.Nodes[3].Join()
	c.Whole()
	c.Nodes[0].Frontend().Register("warm", harness.JSON{"minInstance": 2})
	for i, n := range c.Nodes {
		if i == len(c.Nodes)-1 { // the old node knows one home, and there are three
			harness.Eventually(t, "tasks are spread", func() (bool, string) { return len(homesOfProjects(c.Nodes[0])) > 1, "" })
			require.Equal(t, "1", hold(t, n, n.Name).end(n))
			require.Contains(t, n.MustYr("tasks", "list"), "held")
		}
		underLoad(t, c.Others(n)[0], "warm", false, func() {
			if i > 0 {
				refusesNewEdition(t, c.Nodes[0], `needs yr 0\.6 on every node, but node \S+ runs 0\.5`)
			}
			n.MustYr("stop")
			n.Binary = harness.Binary(t)
			c.Again(n)
			c.Whole()
		})
	}
	ids := map[yr.ClusterID]bool{}
	for _, n := range c.Nodes {
		m, err := datadir.ReadMembership(filepath.Join(n.Prefix, "data"))
		require.NoError(t, err)
		require.NotEmpty(t, m.Cluster, n.Name)
		ids[m.Cluster] = true
	}
	require.Len(t, ids, 1, "the cluster has got one ID")

	underLoad(t, c.Nodes[3], "warm", true, func() {
		require.Contains(t, c.Nodes[3].MustYr("edition", "set", "0.6"), "has edition 0.6")
		require.Contains(t, late.TryJoin().Err, "the cluster has edition 0.6")
		require.Contains(t, late.TryJoin("--master").Err, "the cluster has edition 0.6")
	})
	mastersAre(t, c.Nodes[0], "a", "b", "c")
	c.SetEdition("")
	haveNewDefaults(t, c.Nodes...)
	c.SetEdition(edition.Newest)
	run(c.Nodes[0], warmUp)

	master := c.Nodes[2]
	master.Stop()
	downgraded := master.Command(released, "--log-dir-prefix", master.Prefix, "start", "--master").Wait()
	require.Contains(t, downgraded.Err, "Run yr 0.6.0 or later")
}

func refusesNewEdition(t *testing.T, asked *harness.Node, why string) {
	t.Helper()
	for _, option := range []string{"--dry-run", "--dry-run=false"} {
		require.Regexp(t, why, asked.Yr("edition", "set", "0.6", option).Err)
	}
	require.Contains(t, asked.MustYr("edition"), "has edition "+releasedEdition)
}

func TestLongLargeObjectsPassToAndFromAReleasedNode(t *testing.T) {
	released := os.Getenv("YR_TEST_RELEASED")
	if released == "" {
		t.Skip("the steps upgrade and faults build the last release and run it")
	}
	c := harness.NewComputer(t, 2)
	c.SetEdition("")
	c.Nodes[1].Binary = released
	c.StartMasters(1)
	c.Nodes[1].Join()
	c.Nodes[0].Run(`
@yr.invoke
def reverse(data):
    return data[::-1]

yr.init()
data = os.urandom(4_000_000)
there = reverse.options(yr.InvokeOptions(custom_resources={"b": 1}))
assert yr.get(there.invoke(yr.put(data)), timeout=60) == data[::-1]
`)
}

// Such a master could be elected before the leader sees its version.
func TestLongAnUpgradeIsNotDoneWhileAnOldMasterIsStopped(t *testing.T) {
	released := os.Getenv("YR_TEST_RELEASED")
	if released == "" {
		t.Skip("the steps upgrade and faults build the last release and run it")
	}
	c := harness.NewComputer(t, 3)
	c.SetEdition(releasedEdition)
	a, old := c.Nodes[0], c.Nodes[2]
	old.Binary = released
	c.StartMasters(3)
	old.Stop()
	c.Whole()
	refusesNewEdition(t, a, "master c is down")
	old.Binary = harness.Binary(t)
	c.Again(old)
	require.Contains(t, a.MustYr("edition", "set", "0.6"), "has edition 0.6")
}
