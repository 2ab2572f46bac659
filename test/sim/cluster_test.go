package sim

// A simulated cluster: its nodes, what an operator can ask of it, and what went wrong in it.

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"yr/agent"
	"yr/gateway/httpapi"
	"yr/master"
	"yr/pkg/cluster/inprocess"
	"yr/pkg/tokens"
	"yr/pkg/yr"
)

// recoveryTimeout is how long after the end of its faults a cluster may take to be healthy again.
const recoveryTimeout = 40 * time.Second

type simulation struct {
	t         *testing.T
	dir       string
	began     time.Time
	random    *random
	net       *network
	registry  *inprocess.KV
	outside   *client  // on a machine that no fault touches
	user      *client  // like outside, with the token of the chosen tenant if there is one
	etcd      *machine // nil: the masters have the registry
	cloud     *cloud   // nil: there is no node pool
	settings  []string // of every node; they replace the defaults
	chosen    choices
	calendar  calendar
	requests  tally // to the records and the registry
	ledger    ledger
	deaths    deaths
	trace     *os.File
	idle      chan struct{} // admits one caller of synctest.Wait
	calm      atomic.Bool   // no request may fail or be slow
	quickWork atomic.Bool   // no user code takes long
	slowWork  atomic.Bool   // all user code does

	mu      sync.Mutex // may be taken under the network's lock
	nodes   []*node
	created int
	founder *node
}

// startCluster returns a healthy cluster. It is not stopped: its process ends with the test.
func startCluster(t *testing.T, seed uint64, masters, agents int, options ...func(*simulation)) *simulation {
	r := newRandom(seed, 1)
	s := &simulation{
		t: t, dir: os.Getenv(dirVariable), began: time.Now(), random: r, net: newNetwork(r),
		ledger:   ledger{runs: map[string]*worker{}, holders: map[string]*worker{}},
		calendar: newCalendar(),
		registry: inprocess.New(), idle: make(chan struct{}, 1),
	}
	atEnd = s.checkInvariants
	check(os.Mkdir(s.logDir(), 0o700))
	var err error
	s.trace, err = os.Create(filepath.Join(s.logDir(), "trace.log"))
	check(err)
	os.Stderr = s.trace // daemons write their own log there
	s.outside = newClient(s.net.addMachine().spawn(context.Background()))
	if masters == 0 {
		s.etcd = s.net.addMachine()
	}
	for _, apply := range options {
		apply(s)
	}
	for i := range masters + agents {
		n := s.addNode(i < masters)
		if i == 0 { // its etcd admits the other masters
			n.awaitOpen()
		}
	}
	s.awaitHealthy()
	s.user = s.outside
	if s.chosen.tenant != "" {
		s.user = newClient(s.net.addMachine().spawn(context.Background()))
		s.user.token = s.issueToken(s.chosen.tenant)
	}
	return s
}

// issueToken returns a developer's token that never expires.
func (s *simulation) issueToken(tenant yr.Tenant) string {
	var issued tokens.Issued
	request := tokens.Request{Tenant: tenant, Role: tokens.Developer, TTL: new(int64)}
	check(s.outside.request(s.t.Context(), s.founder, http.MethodPost, "/yr/v1/tokens", request, &issued))
	return issued.Text
}

func (s *simulation) logDir() string { return filepath.Join(s.dir, "logs") }

// addNode starts a new machine. Masters are called m1, m2 ..., other nodes a4, a5 ...
func (s *simulation) addNode(master bool, options ...func(*node)) *node {
	n := &node{machine: s.net.addMachine(), cluster: s, master: master, log: &logFiles{files: map[string]*logFile{}}}
	s.mu.Lock()
	s.created++
	n.name = yr.Node(fmt.Sprint(map[bool]string{true: "m", false: "a"}[master], s.created))
	for _, apply := range options {
		apply(n)
	}
	n.dir = filepath.Join(s.dir, string(n.name))
	if s.nodes = append(s.nodes, n); s.founder == nil {
		s.founder = n
	}
	s.mu.Unlock()
	n.start(s.joinAddresses(n))
	return n
}

func (s *simulation) forget(n *node) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.nodes = slices.DeleteFunc(s.nodes, func(other *node) bool { return other == n })
}

func (s *simulation) all() []*node {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.nodes)
}

func (s *simulation) masters() []*node {
	return slices.DeleteFunc(s.all(), func(n *node) bool { return !n.master })
}

func (s *simulation) others(than ...*node) []*node {
	return slices.DeleteFunc(s.all(), func(n *node) bool { return slices.Contains(than, n) })
}

// anyNode returns a node to which a client may send work; nil if there is none.
func (s *simulation) anyNode() *node {
	usable := slices.DeleteFunc(s.all(), func(n *node) bool { return !n.current().usable })
	if len(usable) == 0 {
		return nil
	}
	return pick(s.random, usable)
}

func (s *simulation) joinAddresses(of *node) (addresses []string) {
	for _, n := range s.masters() {
		if n != of && of != s.founder {
			addresses = append(addresses, n.address())
		}
	}
	return addresses
}

// hasMajority reports whether a master's etcd would answer. The network's lock is held.
func (s *simulation) hasMajority(n *node) bool {
	if s.etcd != nil {
		return n.talksTo(s.etcd)
	}
	masters, reached := s.masters(), 0
	for _, other := range masters {
		if n.disk.stalled.Load() > 0 || other.disk.stalled.Load() > 0 {
			continue
		}
		if run := other.current().run; run != nil && !run.ended() && !run.paused && n.talksTo(other.machine) {
			reached++
		}
	}
	return reached > len(masters)/2
}

// whileIdle runs f at a moment when every other goroutine is blocked.
func (s *simulation) whileIdle(f func()) {
	s.idle <- struct{}{}
	defer func() { <-s.idle }()
	synctest.Wait()
	f()
}

// leader returns the leading master as some node knows it.
func (s *simulation) leader() (*node, error) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	var nodes struct{ Items []yr.NodeView }
	if err := s.outside.request(ctx, s.anyNode(), http.MethodGet, "/yr/v1/nodes", nil, &nodes); err != nil {
		return nil, err
	}
	var leader *node
	for _, n := range s.all() {
		at := slices.IndexFunc(nodes.Items, func(v yr.NodeView) bool { return v.ID == n.name })
		if at < 0 || nodes.Items[at].State != yr.NodeReady {
			return nil, fmt.Errorf("node %s is not ready: %+v", n.name, nodes.Items[max(at, 0):at+1])
		}
		if nodes.Items[at].Leader {
			leader = n
		}
	}
	if leader == nil {
		return nil, errors.New("no master leads")
	}
	return leader, nil
}

// health is nil if the cluster would survive the next fault: all nodes are ready, all masters vote, and all keys have a replica.
func (s *simulation) health() error {
	nodes := s.all()
	for _, n := range nodes {
		run := n.current().run
		if !run.open.Load() {
			return fmt.Errorf("the daemon of %s is not open", n.name)
		}
		if time.Until(run.Membership().Authority()) < master.LostAfter/2 {
			return fmt.Errorf("the leader has not answered node %s lately", n.name)
		}
		m := run.Membership().Slots() // it has one, because it has authority
		for slot, state := range m.Sync {
			if state == yr.SlotCopying && m.Standby(slot) == yr.NoNode && len(nodes) > 1 {
				return fmt.Errorf("node %s knows slots with only one copy", n.name)
			}
		}
	}
	leader, err := s.leader()
	if err != nil || s.etcd != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	var masters struct{ Items []httpapi.MasterView }
	if err := s.outside.request(ctx, leader, http.MethodGet, "/yr/v1/masters", nil, &masters); err != nil {
		return err
	}
	if len(masters.Items) != len(s.masters()) || slices.ContainsFunc(masters.Items, func(m httpapi.MasterView) bool { return m.State != yr.NodeReady }) {
		return fmt.Errorf("not all masters vote: %+v", masters.Items)
	}
	return nil
}

func (s *simulation) awaitHealthy() {
	s.eventually("the cluster is healthy", recoveryTimeout, s.health)
}

// checkInvariants has every open daemon verify its tables and its store.
func (s *simulation) checkInvariants() {
	for _, n := range s.all() {
		if run := n.current().run; run != nil && run.open.Load() {
			if err := run.Node().(*agent.Agent).Check(); err != nil {
				s.violationf("an invariant of %s is broken: %v", n.name, err)
			}
		}
	}
}

// eventually tries until it succeeds, and ends the test after the timeout.
func (s *simulation) eventually(what string, timeout time.Duration, try func() error) {
	for deadline := time.Now().Add(timeout); ; time.Sleep(200 * time.Millisecond) {
		err := try()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			s.violationf("not true after %v: %s: %v", timeout, what, err)
		}
	}
}

// operate sends an operator's request until it succeeds.
func (s *simulation) operate(through func() *node, method, path string) {
	s.eventually(method+" "+path+" succeeds", recoveryTimeout, func() error {
		ctx, cancel := context.WithTimeout(context.Background(), recoveryTimeout)
		defer cancel()
		return s.outside.request(ctx, through(), method, path, nil, nil)
	})
}

// tracef adds a line to trace.log.
func (s *simulation) tracef(format string, args ...any) {
	fmt.Fprintf(s.trace, "%s %s\n", time.Now().UTC().Format("2006-01-02T15:04:05.000Z"), fmt.Sprintf(format, args...))
}

// printf adds a line to the output of the test, which is shown if it fails.
func (s *simulation) printf(format string, args ...any) {
	s.tracef(format, args...)
	fmt.Printf("%s  %s\n", time.Now().UTC().Format("04:05.000"), fmt.Sprintf(format, args...))
}

// violationf ends the test with a broken promise. Any goroutine may call it.
func (s *simulation) violationf(format string, args ...any) {
	s.printf("VIOLATION: "+format, args...)
	exitWithStacks(s.logDir())
}

// check ends the simulation at an error of its own machinery.
func check(err error) {
	if err != nil {
		panic(err)
	}
}

// random is a seeded source for many goroutines.
type random struct {
	mu     sync.Mutex
	source *rand.Rand
}

func newRandom(seed, stream uint64) *random {
	return &random{source: rand.New(rand.NewPCG(seed, stream))}
}

func (r *random) intN(n int) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.source.IntN(n)
}

func (r *random) between(least, most time.Duration) time.Duration {
	return least + time.Duration(r.intN(int(most-least)+1))
}

func pick[T any](r *random, from []T) T { return from[r.intN(len(from))] }
