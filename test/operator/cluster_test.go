//go:build long

package operator

// The machines, and what the test knows about the cluster on them.

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/edition"
	"yr/test/harness"
)

type role int

const (
	unused role = iota
	master
	agent
)

// machine is a host, which keeps its data directory through all procedures.
type machine struct {
	*harness.Node
	role       role
	isRunning  bool
	wasRunning bool   // before its last failure
	start      string // its usual command, with real addresses
	resets     int    // how often it has become a new node
}

func (m *machine) data(names ...string) string {
	return filepath.Join(append([]string{m.Prefix, "data"}, names...)...)
}

// node returns the name of the machine's present node. Only a start without a stored name gives it one.
func (m *machine) node() string {
	if name, err := os.ReadFile(m.data("node_id")); err == nil {
		return strings.TrimSpace(string(name))
	}
	return fmt.Sprintf("%s%d", m.Name, m.resets)
}

// state is what a backup brings back.
type state struct {
	edition edition.Edition // "" is the default of a cluster that names none
	hasTLS  bool
	token   string
	tenants map[string]tenant

	lacksSettings bool // of a backup: the last release has taken it, which stores no schedule of backups
}

func (s state) clone() state {
	s.tenants = maps.Clone(s.tenants)
	for name, t := range s.tenants {
		s.tenants[name] = t.clone()
	}
	return s
}

// allowWritesOf lets the stores have what the same tenants have written later, but nothing of their successors.
func (s state) allowWritesOf(later map[string]tenant) {
	for name, t := range s.tenants {
		for store, known := range t.stores {
			if later[name].password == t.password {
				maps.Copy(known.attempted, later[name].stores[store].attempted)
			}
		}
	}
}

// life is one run of the test.
type life struct {
	state
	t        *testing.T
	rand     *rand.Rand
	computer *harness.Computer
	machines []*machine
	client   *client

	released, current string // the binaries
	backups           string // stands for /backup
	saved             *state // as of /backup/yr.tar; nil before the first backup
	addresses         int    // how many new addresses were given out

	roles   map[string]*machine // by the names of the manual's prompts, for the present procedure
	failure *failure            // that the present procedure is still to meet
}

func newLife(t *testing.T, seed uint64) *life {
	l := &life{t: t, rand: rand.New(rand.NewPCG(seed, 0)), backups: t.TempDir()}
	l.released, l.current = os.Getenv("YR_TEST_RELEASED"), harness.Binary(t)
	if l.released == "" {
		t.Skip("the steps upgrade and faults build the last release and run it")
	}
	l.computer = harness.NewComputer(t, 6)
	l.computer.SetEdition("")
	require.NoError(t, os.Chmod(filepath.Dir(l.backups), 0o755)) //nolint:gosec // tenants' workers have users of their own
	for _, n := range l.computer.Nodes[:5] {
		n.Env = []string{"PYTHONPATH="} // each version brings its own SDK
		l.machines = append(l.machines, &machine{Node: n})
	}
	l.client = newClient(l, l.computer.Nodes[5].Host)
	t.Cleanup(func() {
		l.client.close()
		for _, m := range l.machines {
			m.PowerOff()
		}
	})
	return l
}

func (l *life) having(isWanted func(*machine) bool) []*machine {
	return slices.DeleteFunc(slices.Clone(l.machines), func(m *machine) bool { return !isWanted(m) })
}

func (l *life) members() []*machine {
	return l.having(func(m *machine) bool { return m.role != unused })
}
func (l *life) running() []*machine { return l.having(func(m *machine) bool { return m.isRunning }) }

// countWith returns how many members have a binary.
func (l *life) countWith(binary string) int {
	return len(l.having(func(m *machine) bool { return m.role != unused && m.Binary == binary }))
}

func (l *life) isCurrent() bool { return l.countWith(l.released) == 0 }

func pick[T any](l *life, list []T) T { return list[l.rand.IntN(len(list))] }

// drawRoles decides which machine is meant by each prompt of the manual.
func (l *life) drawRoles() {
	masters := l.having(func(m *machine) bool { return m.role == master })
	l.rand.Shuffle(len(masters), func(i, j int) { masters[i], masters[j] = masters[j], masters[i] })
	l.roles = map[string]*machine{
		"m1": masters[0], "m2": masters[1], "m3": masters[2],
		"a1":    l.having(func(m *machine) bool { return m.role == agent })[0],
		"spare": l.having(func(m *machine) bool { return m.role == unused })[0],
	}
}

// giveToken copies the cluster's token to machines.
func (l *life) giveToken(machines ...*machine) {
	for _, m := range machines {
		require.NoError(l.t, os.WriteFile(filepath.Join(m.Prefix, "token"), []byte(l.token), 0o600))
	}
}

func (l *life) powerOff(m *machine) {
	l.t.Logf("%s loses power", m.node())
	m.PowerOff()
	l.setRunning(m, false)
}

func (l *life) setRunning(m *machine, isRunning bool) {
	if m.isRunning = isRunning; isRunning {
		m.Attach()
	}
	var urls []string
	for _, m := range l.running() {
		scheme := map[bool]string{false: "http", true: "https"}[l.hasTLS]
		urls = append(urls, scheme+"://"+m.Host.Address+":8888")
	}
	l.client.urls.Store(&urls)
}
