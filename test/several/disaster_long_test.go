//go:build long

package several

// The procedures of docs/disaster-recovery.md, run as they are printed there.

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/gateway/httpapi"
	"yr/pkg/yr"
	"yr/test/harness"
)

// manual has the machines that the page names.
type manual struct {
	*harness.Computer
	t                     *testing.T
	m1, m2, m3, a1, spare *harness.Node
	page                  string
	backups               string // stands for /backup
}

func newManual(t *testing.T) *manual {
	c := harness.NewComputer(t, 5)
	page, err := os.ReadFile(filepath.Join(harness.Root(), "docs", "disaster-recovery.md"))
	require.NoError(t, err)
	m := &manual{c, t, c.Nodes[0], c.Nodes[1], c.Nodes[2], c.Nodes[3], c.Nodes[4], string(page), t.TempDir()}
	for i, name := range []string{"m1", "m2", "m3", "a1", "spare"} {
		c.Nodes[i].Name = name
		require.NoError(t, os.WriteFile(filepath.Join(c.Nodes[i].Prefix, "token"), []byte(harness.Token), 0o600))
	}
	return m
}

var consoleBlock = regexp.MustCompile("(?s)```console\n(.*?)\n```")

// follow runs one block of commands below a heading, and returns what they printed.
func (m *manual) follow(heading string, block int) (printed string) {
	m.t.Helper()
	_, section, found := strings.Cut(m.page, "# "+heading+"\n")
	require.True(m.t, found, heading)
	section, _, _ = strings.Cut(section, "\n#")
	for line := range strings.SplitSeq(consoleBlock.FindAllStringSubmatch(section, -1)[block][1], "\n") {
		printed += m.must(line)
	}
	return printed
}

// must runs a line with its prompt.
func (m *manual) must(line string) (printed string) {
	m.t.Helper()
	prompt, command, _ := strings.Cut(line, "$ ")
	var running []*harness.Program
	for name := range strings.FieldsSeq(prompt) {
		running = append(running, m.begin(m.Node(name), command))
	}
	for i, name := range strings.Fields(prompt) {
		r := running[i].Wait()
		require.Zero(m.t, r.Code, "%s: %s", name, r)
		if printed += r.Out + r.Err; strings.HasPrefix(command, "yr start") {
			m.Node(name).Attach()
		}
	}
	return printed
}

// refused runs a command that must fail with a text.
func (m *manual) refused(n *harness.Node, command, text string) {
	m.t.Helper()
	r := m.begin(n, command).Wait()
	require.Equal(m.t, 1, r.Code, r)
	require.Contains(m.t, r.Err, text)
}

// begin adds to a command only what a machine's configuration would say.
func (m *manual) begin(n *harness.Node, command string) *harness.Program {
	command = strings.ReplaceAll(command, "/backup", m.backups)
	for i, other := range m.Nodes {
		command = strings.ReplaceAll(command, fmt.Sprint("10.0.0.", i+1), other.Host.Address)
	}
	if _, err := os.Stat(data(n, "node_id")); strings.HasPrefix(command, "yr start") {
		command += " -s values.cpu_num=2000 -s values.memory_num=4096"
		if err != nil {
			command += fmt.Sprintf(` -s 'values.node_id=%q'`, n.Name)
		}
	}
	return n.Command("sh", "-c", "exec yr --log-dir-prefix "+n.Prefix+strings.TrimPrefix(command, "yr"))
}

func data(n *harness.Node, names ...string) string {
	return filepath.Join(append([]string{n.Prefix, "data"}, names...)...)
}

func (m *manual) set(n *harness.Node, value string) {
	m.t.Helper()
	n.MustYr("ds", "set", "stock", value, "--mode", "WRITE_THROUGH_L2_CACHE")
}

func (m *manual) has(n *harness.Node, value string) {
	m.t.Helper()
	require.Equal(m.t, value, n.MustYr("ds", "get", "stock"))
}

// voters does not wait: a start returns only when its master votes.
func (m *manual) voters(at *harness.Node, want ...string) {
	m.t.Helper()
	var views []httpapi.MasterView
	require.NoError(m.t, json.Unmarshal([]byte(at.MustYr("masters", "list", "-o", "json")), &views))
	var ready []string
	for _, v := range views {
		if v.State == yr.NodeReady {
			ready = append(ready, string(v.Node))
		}
	}
	require.ElementsMatch(m.t, want, ready, views)
}

// flip changes one bit in the first file that matches, and returns its path.
func (m *manual) flip(pattern string, at int) string {
	paths, _ := filepath.Glob(pattern)
	require.NotEmpty(m.t, paths, pattern)
	contents, err := os.ReadFile(paths[0])
	require.NoError(m.t, err)
	contents[at] ^= 8
	require.NoError(m.t, os.WriteFile(paths[0], contents, 0o600))
	return paths[0]
}

func (m *manual) copyData(from, to *harness.Node) {
	require.NoError(m.t, os.RemoveAll(data(to)))
	to.Command("cp", "-a", data(from), data(to)).MustEnd()
}

const startOfThree = "yr start --master --masters 10.0.0.1,10.0.0.2,10.0.0.3 --token-file token"

const workAtABackup = `
from yr import actors

class Account(actors.Actor[int]):
    def add(self, n: int) -> int:
        self.state = (self.state or 0) + n
        return self.state

@yr.task(cpu=100)
def waits(path):
    open(path + ".begun", "w").close()
    while not os.path.exists(path):
        time.sleep(0.05)
    return "ended"

yr.init()
actors.register(Account)
Account.named("ada").add(5)
run = waits.start(sys.argv[1])
while not os.path.exists(sys.argv[1] + ".begun"):
    time.sleep(0.05)
print(run.id)
`

func TestLongBackupsAsTheManualSays(t *testing.T) {
	t.Parallel()
	m := newManual(t)
	m.must("m1$ yr start --master --token-file token")
	m.follow("On a schedule", 0)
	harness.Eventually(t, "a scheduled backup", func() (bool, string) {
		taken, _ := filepath.Glob(m.backups + "/yr-*Z.tar")
		return len(taken) == 1 && m.m1.Yr("backup", "verify", taken[0]).Code == 0, fmt.Sprint(taken)
	})
	m.must("a1$ yr start --join 10.0.0.1 --token-file token")
	code := harness.Folder(t, map[string]string{"app.py": "def handler(event, context):\n    return 'hello'\n"})
	m.m1.MustYr("deploy", code+"/app.py:handler", "--name", "demo/hello")
	m.m1.MustYr("invoke", "demo/hello")
	release := filepath.Join(t.TempDir(), "release")
	task := strings.TrimSpace(m.m1.Run(workAtABackup, release))
	job := m.m1.Submit("--", "sh", "-c", "echo begun; exec sleep 600")
	m.m1.JobSays(job, "begun")
	m.set(m.m1, "12")
	require.Contains(t, m.follow("Taking backups", 0), "is intact")
	m.set(m.m1, "11")

	m.follow("Restoring a backup", 0)
	m.has(m.spare, "12")
	require.Contains(t, m.spare.MustYr("invoke", "demo/hello"), "hello")
	require.Contains(t, m.spare.MustYr("actors", "call", "Account/ada", "get_state"), "5")
	m.spare.JobIs(job, yr.SubmissionFailed)
	require.NoError(t, os.WriteFile(release, nil, 0o600))
	require.Contains(t, m.spare.Run("yr.init(); print(yr.tasks.Run(sys.argv[1]).result())", task), "ended")
	m.WholeFor(m.m1, m.a1)
	m.has(m.a1, "11")
	m.m1.JobIs(job, yr.SubmissionRunning)

	m.m1.MustYr("job", "stop", job)
	require.NoError(t, os.MkdirAll(data(m.a1, "code", "stale"), 0o700))
	m.follow("Restoring a backup", 1)
	m.has(m.a1, "12")
	require.NoDirExists(t, data(m.a1, "code", "stale"))
	m.must("a1$ yr stop")
	m.must("spare$ yr stop")

	m.must("m1$ yr stop")
	log := m.flip(data(m.m1, "records", "log", "*.wal"), 300)
	m.refused(m.m1, "yr start --master", log+" is damaged")
	m.follow("A disk is damaged", 0)
	m.has(m.m1, "12")

	m.must("a1$ yr start --join 10.0.0.1 --token-file token")
	m.copyData(m.a1, m.spare)
	m.refused(m.spare, "yr start --join 10.0.0.1", "yr reset-node")
	m.follow("A machine was cloned", 0)
	m.WholeFor(m.m1, m.a1, m.spare)
	m.must("a1 spare$ yr stop")
	m.must("m1$ yr stop")

	m.follow("Onto three masters", 0)
	m.voters(m.m3, "m1", "m2", "m3")
	m.has(m.m3, "12")

	for _, n := range m.Nodes[:3] {
		n.PowerOff()
	}
	m.must("m1 m2 m3$ yr reset-node")
	m.must("m1 m2 m3$ yr restore /backup/yr.tar")
	m.must("m1 m2 m3$ " + startOfThree)
	m.voters(m.m2, "m1", "m2", "m3")
	m.has(m.m2, "12")
	m.powerOffAll()
}

// powerOffAll spares the test the handovers of an orderly stop.
func (m *manual) powerOffAll() {
	for _, n := range m.Alive() {
		n.PowerOff()
	}
}

func TestLongLostMastersAsTheManualSays(t *testing.T) {
	t.Parallel()
	m := newManual(t)
	m.must("m1 m2 m3$ " + startOfThree)
	m.set(m.m1, "12")

	m.m3.PowerOff()
	require.NoError(t, os.RemoveAll(data(m.m3)))
	m.follow("A master has lost its disk", 0)
	m.voters(m.m1, "m1", "m2", "m3")

	m.copyData(m.m2, m.spare)
	m.refused(m.spare, "yr start --master --join 10.0.0.1", "yr reset-node")
	require.NoError(t, os.RemoveAll(data(m.spare)))

	m.must("m2$ yr stop")
	m.refused(m.m2, strings.Replace(startOfThree, "--token-file token", "--token another", 1), "AUTHORIZATION")
	m.m2.MayCrash()
	m.flip(data(m.m2, "etcd", "member", "snap", "db"), 9000)
	require.Contains(t, m.must("m2$ "+strings.TrimSuffix(startOfThree, " --token-file token")), "db is damaged", "with the stored token")
	m.voters(m.m1, "m1", "m2", "m3")

	m.m3.PowerOff()
	m.WholeFor(m.m1, m.m2)
	m.follow("A master is gone for good", 0)
	m.voters(m.m1, "m1", "m2", "spare")
	m.refused(m.m3, startOfThree, "yr reset-node")

	m.m2.PowerOff() // so that m1 is of the majority of the next write
	m.WholeFor(m.m1, m.spare)
	m.set(m.m1, "14")
	m.spare.PowerOff()
	m.must("m1$ yr backup --local /backup/local")
	require.Contains(t, m.must("m1$ yr backup verify /backup/local"), "without a majority")
	require.Contains(t, m.follow("A majority of the masters is lost", 0), "are missing")
	m.has(m.m1, "14")
	m.must("m3$ yr reset-node") // it was removed
	require.Contains(t, m.follow("A majority of the masters is lost", 1), "votes when one more master has joined")
	m.voters(m.m1, "m1", "m2", "m3")
	m.set(m.m2, "15")

	m.must("m1$ yr stop")
	m.m1.MayCrash()
	log := m.flip(data(m.m1, "records", "log", "*.wal"), 100)
	require.Contains(t, m.must("m1$ yr start --master"), log+" is damaged", "its command line names no other master")
	m.voters(m.m2, "m1", "m2", "m3")
	m.has(m.m1, "15")

	leader := m.Leader()
	for _, n := range m.Others(leader, m.a1, m.spare) {
		n.PowerOff()
	}
	leader.PowerOff()
	m.copyData(leader, m.spare)
	m.must("spare$ yr recover")
	m.must("spare$ yr start --master --token-file token")
	m.has(m.spare, "15")
}

func TestLongARestoreLeavesAReleasedOriginalAlone(t *testing.T) {
	t.Parallel()
	released := os.Getenv("YR_TEST_RELEASED")
	if released == "" {
		t.Skip("the steps upgrade and faults build the last release and run it")
	}
	m := newManual(t)
	m.SetEdition("")
	for _, n := range m.Nodes[:4] {
		n.Binary = released
	}
	m.StartMasters(3)
	m.set(m.m1, "12")
	m.m1.MustYr("backup", m.backups+"/yr.tar")
	m.set(m.m1, "11")

	m.spare.Name = "m1"
	m.spare.MustYr("restore", m.backups+"/yr.tar")
	m.spare.StartMaster()
	m.has(m.spare, "12")
	m.set(m.spare, "5")

	m.WholeFor(m.spare)
	m.WholeFor(m.m1, m.m2, m.m3)
	m.has(m.m2, "11")
	m.powerOffAll()
}
