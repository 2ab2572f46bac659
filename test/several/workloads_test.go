package several

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
	"yr/test/harness"
)

// A task that holds a lock of its folder until that has a file "end", and says whether it got it.
const heldTask = `
import fcntl
folder, where = sys.argv[1:3]

@yr.task(cpu=300, memory=128, resources={where: 1})
def held(folder):
    with open(folder + "/attempts", "a") as file:
        try:
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            print("beside", file=file, flush=True)
        print(os.environ["NODE_ID"], file=file, flush=True)
        while not os.path.exists(folder + "/end"):
            time.sleep(0.05)
    return yr.tasks.current().number

yr.init()
print(held.start(folder).id)
`

// Tasks of one shared worker, which take steps until their folder has a file "end".
const steppingTasks = `
import asyncio

@yr.step
async def note(folder, name, number):
    with open(f"{folder}/{name}", "a") as file:
        print(number, file=file)
    yr.tasks.progress(number)
    await asyncio.sleep(0.1)
    return os.path.exists(folder + "/end")

@yr.task(cpu=300, resources={"d": 1}, worker_concurrency=8)
async def stepping(folder, name):
    count = 1
    while not await note(folder, name, count):
        count += 1
    return yr.tasks.current().number, count, len(open(f"{folder}/{name}").readlines())

yr.init()
for run in stepping.map([sys.argv[1]] * 4, "wxyz"):
    next(run.progress())
`

const steppingAudit = `
yr.init()
runs = [yr.tasks.Run(status.id) for status in yr.tasks.search(name="stepping")]
assert len(runs) == 4
for run in runs:
    attempt, steps, effects = run.result()
    assert (attempt, effects) == (1, steps), (attempt, steps, effects)
`

// holding is a heldTask, once it runs.
type holding struct {
	t          *testing.T
	folder, id string
}

func hold(t *testing.T, from *harness.Node, where string) holding {
	h := holding{t: t, folder: t.TempDir()}
	h.id = strings.TrimSpace(from.Run(heldTask, h.folder, where))
	h.attempts(1)
	return h
}

func (h holding) attempts(n int) (nodes []string) {
	harness.Eventually(h.t, fmt.Sprint("attempt ", n), func() (bool, string) {
		text, _ := os.ReadFile(h.folder + "/attempts")
		nodes = strings.Fields(string(text))
		return len(nodes) >= n, string(text)
	})
	return nodes
}

// end lets it end, and returns the number of its last attempt.
func (h holding) end(from *harness.Node) string {
	require.NoError(h.t, os.WriteFile(h.folder+"/end", nil, 0o600))
	return strings.TrimSpace(from.Run("yr.init(); print(yr.tasks.Run(sys.argv[1]).result())", h.id))
}

func homeOfTasks(c *harness.Computer, asked *harness.Node) *harness.Node {
	_, name, _ := strings.Cut(asked.MustYr("tasks", "list", "--limit", "1", "-o", "json"), `"home": "`)
	require.NotEmpty(c.T(), name)
	return c.Node(name[:1])
}

func submitUntil(through, on *harness.Node, file string) string {
	id := through.Submit("--resource", on.Name+"=1", "--", "sh", "-c", "echo begun; until [ -e "+file+" ]; do sleep 0.1; done; echo ended")
	through.JobSays(id, "begun")
	return id
}

func TestWorkOutlivesItsOwner(t *testing.T) {
	t.Parallel()
	c := harness.StartComputer(t, 3, 1)
	d := c.Nodes[3]
	task := hold(t, d, "d")
	d.Run(steppingTasks, task.folder)
	owner := homeOfTasks(c, d)
	job := submitUntil(owner, d, task.folder+"/end")
	own, other := owner.Frontend(), d.Frontend()
	own.Register("one", harness.JSON{"maxInstance": 1, "concurrentNum": 1, "customResources": harness.JSON{"d": 1}})
	pid := own.Run("one", "os.getpid()").OK()
	begun := own.Run("one", `hold("begun")`, "X-Invoke-Type: async").Field("requestId")
	own.Marks("begun", 1)
	queued := own.Run("one", `mark("queued")`, "X-Invoke-Type: async").Field("requestId")

	owner.PowerOff()
	own.Free("begun")
	require.Equal(t, "1", task.end(d), "the attempt is adopted")
	d.Run(steppingAudit)
	d.JobIs(job, yr.SubmissionSucceeded)
	require.Contains(t, other.Result(begun).Field("error"), "may have run")
	require.Equal(t, "completed", other.Result(queued).Field("status"))
	require.Equal(t, []string{pid}, own.Marks("queued", 1), "the instance is adopted")
	require.Len(t, own.Marks("begun", 1), 1)
}

func TestIdleInstancesOfAnotherNodeMakeRoom(t *testing.T) {
	t.Parallel()
	c := harness.StartComputer(t, 1, 1)
	f := c.Nodes[0].Frontend()
	f.Register("all", harness.JSON{"customResources": harness.JSON{"b": 100}})
	f.Run("all", "1").Is("1")
	run(c.Nodes[0], `
yr.init()
assert yr.get(where.options(on("b")).invoke(), 60) == "b"
`)
	f.Run("all", "2").Is("2")
}
