//go:build long

package several

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/test/harness"
)

// Each run of a task, and each start that was acknowledged, leaves a line in a file that no fault reaches.
const taskLoad = `
folder = sys.argv[1]

def note(name, *words):
    with open(f"{folder}/{name}", "a") as file:
        file.write(" ".join(map(str, words)) + "\n")

@yr.task(concurrency=2)
def quick(n):
    note("ran", yr.tasks.current().id, yr.tasks.current().number)
    return n, yr.tasks.current().number

@yr.task(resources={"d": 1})
def long():
    yr.step(note)("steps", "taken")
    note("begun", yr.tasks.current().number)
    while not os.path.exists(folder + "/end"):
        time.sleep(0.05)
    return yr.tasks.current().number

yr.init()
note("long", long.start().id)
for n in range(0, 200_000, 10):
    note("started", *(run.id for run in quick.map(range(n, n + 10))))
    time.sleep(0.01)
`

const taskAudit = `
def words(name):
    return open(f"{sys.argv[1]}/{name}").read().split()

open(sys.argv[1] + "/end", "w").close()
yr.init()
ids, ran = words("started"), list(zip(words("ran")[::2], map(int, words("ran")[1::2])))
results = yr.tasks.results(map(yr.tasks.Run, ids))
assert [n for n, _ in results] == list(range(len(ids)))
attempts = {status.id: status.attempts for status in yr.tasks.search(name="quick")}
assert len(attempts) - len(ids) in (0, 10), "only the last request may lack its answer"
assert all(attempts[id] == number for id, (_, number) in zip(ids, results)), "the last attempt has the last word"
assert len(set(ran)) == len(ran) and all(number <= attempts[id] for id, number in ran), "every run is counted"
assert yr.tasks.Run(words("long")[0]).result() >= 2 and words("steps") == ["taken"]
`

func TestLongTasksEndOnceWhateverGoesDown(t *testing.T) {
	t.Parallel()
	c := harness.StartComputer(t, 3, 1)
	d, folder := c.Nodes[3], t.TempDir()
	lines := func(name string) int {
		text, _ := os.ReadFile(filepath.Join(folder, name))
		return strings.Count(string(text), "\n")
	}
	goesOnAfter := func(what string, fault func()) {
		fault()
		harness.Eventually(t, "the long task runs after "+what, func() (bool, string) { return lines("begun") > 0, "" })
		started := lines("started")
		harness.Eventually(t, "tasks are started after "+what, func() (bool, string) { return lines("started") > started+10, "" })
	}
	home := func() *harness.Node {
		_, name, _ := strings.Cut(d.MustYr("tasks", "list", "--limit", "1", "-o", "json"), `"home": "`)
		require.NotEmpty(t, name)
		return c.Node(name[:1])
	}
	goesOnAfter("the start", func() { d.Python(taskLoad, folder) })
	goesOnAfter("a crash of the home's daemon", home().Kill)
	c.Whole()
	lost := home()
	goesOnAfter("the loss of the home", lost.PowerOff)
	for _, n := range c.Others(lost) {
		n.Host.Pause()
	}
	for _, n := range c.Others(lost) {
		n.PowerOff()
	}
	c.Again(c.Nodes...)
	c.Whole()
	d.Run(taskAudit, folder)
}
