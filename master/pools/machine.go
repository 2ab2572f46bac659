package pools

// The life of a machine: starting, running, draining, stopping, gone.

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"yr/master"
	"yr/pkg/yr"
	"yr/scheduler/autoscale"
)

// The states of a machine. All but gone are stored.
const (
	starting = "starting" // it is requested, and its node has not reported yet
	running  = "running"
	draining = "draining" // it returns to running if work needs it
	stopping = "stopping" // it is stopped as soon as its node is drained or dead
	gone     = "gone"     // its record is about to be deleted
)

// lostTimeout is how long a lost node may take to return before its machine is stopped.
const lostTimeout = 2 * time.Minute

// machineName matches yr-POOL-CLUSTER-RANDOM.
var machineName = regexp.MustCompile(`^yr-(.+)-([0-9a-f]{8})-[a-z2-7]{8}$`)

// record is the stored part of a machine.
type record struct {
	Pool    string    `json:"pool"`
	Number  int       `json:"number"` // orders the machines by their requests
	State   string    `json:"state"`
	Since   time.Time `json:"since"` // only shown, because the masters' clocks may differ
	Reason  string    `json:"reason,omitempty"`
	Drained bool      `json:"drained,omitempty"` // so its node's death loses nothing
}

// machine is a record and what this leader has learned about it. All its timeouts begin again under a new leader.
type machine struct {
	record
	name    yr.Node
	unsaved bool

	changedAt time.Time // of State
	neededAt  time.Time // when a decision last counted on it
	aliveAt   time.Time // when its node was last alive
	// unavailableAt is since when it drains, stops or is silent; zero while it starts, is ready or is only cordoned.
	unavailableAt time.Time

	bytes     uint64 // of data, by its last report
	keptBy    string // see yr.MachineView
	keptSince time.Time

	evicted   bool          // it is stopped without waiting for its drain
	unsent    bool          // this leader has added it, and has not asked the provider yet
	busy      bool          // a request about it is in flight
	listedBy  time.Time     // a list that begins later must have it, if it exists
	absent    bool          // such a list lacked it
	ended     bool          // see provider.Machine
	status    string        // likewise
	queuedFor time.Duration // how long its request is known to have been queued

	stopAt       time.Time // of the next request to stop it; zero before the first has ended
	stopFailures int
	stopError    error
}

func newMachine(name yr.Node, r record) *machine {
	now := time.Now()
	return &machine{record: r, name: name, changedAt: now, neededAt: now, aliveAt: now}
}

// clusterTag is in the names of machines, so that clusters can share an account of a provider.
func (t *term) clusterTag() string { return fmt.Sprintf("%.4x", sha256.Sum256([]byte(t.cluster.ID))) }

// IsMachineName reports whether a node has one of the random names that pools give their machines.
func IsMachineName(node yr.Node) bool { return machineName.MatchString(string(node)) }

// add creates a machine for each entry of pools.
func (t *term) add(pools []string) {
	last := 0
	for _, m := range t.machines {
		last = max(last, m.Number)
	}
	for i, pool := range pools {
		name := yr.Node(strings.Join([]string{"yr", pool, t.clusterTag(), strings.ToLower(rand.Text()[:8])}, "-"))
		m := newMachine(name, record{Pool: pool, Number: last + 1 + i})
		m.unsent, t.machines[name] = true, m
		t.change(m, starting, "")
	}
}

func (t *term) sortedMachines() []*machine {
	return slices.SortedFunc(maps.Values(t.machines), func(a, b *machine) int {
		return cmp.Or(cmp.Compare(a.Number, b.Number), cmp.Compare(a.name, b.name))
	})
}

func (t *term) change(m *machine, state, reason string) {
	m.State, m.Reason, m.Since, m.changedAt, m.unsaved = state, reason, time.Now(), time.Now(), true
	t.opt.Log.Info().Str("pool", m.Pool).Str("machine", string(m.name)).Str("reason", reason).Msg("a machine is " + state)
}

// observe advances a machine by what its node and its provider have reported.
func (t *term) observe(m *machine) {
	p, u := t.pools[m.Pool], t.usage[m.name]
	if u.Alive() {
		m.aliveAt = time.Now()
	}
	if m.State == starting || m.State == running && u.Alive() && !u.Status.IsDraining() {
		m.unavailableAt = time.Time{}
	} else if m.unavailableAt.IsZero() {
		m.unavailableAt = time.Now()
	}
	if bytes := u.Held.Bytes(); bytes != m.bytes {
		m.bytes = bytes
		if !m.unavailableAt.IsZero() {
			t.dataMovedAt = time.Now()
		}
	}
	switch {
	case m.State == gone:
	case p == nil:
		if !u.Status.IsKnown() && time.Since(m.aliveAt) > lostTimeout {
			t.change(m, gone, "its pool is not configured, and the cluster has forgotten its node")
		}
	case t.shuttingDown() && m.State != stopping:
		t.change(m, stopping, "the cluster is being stopped")
	case m.State == starting:
		t.observeStart(p, m, &u)
	case u.Status.IsDrained() && !m.Drained:
		m.Drained = true
		t.change(m, stopping, "it is drained")
	case u.Alive():
	case u.Silent:
		if m.absent || m.ended {
			_ = t.nodes.GiveUp(m.name) // the next round tries again
		}
	case m.State == stopping:
		if m.absent && !m.busy && !m.stopAt.IsZero() {
			t.forget(m, &u)
		}
	case u.Status != yr.NodeLost:
		t.change(m, stopping, "its node has left")
	case m.absent, m.ended, time.Since(m.aliveAt) > lostTimeout:
		t.change(m, stopping, "its node is lost")
	}
}

func (t *term) observeStart(p *pool, m *machine, u *master.Usage) {
	switch {
	case u.Alive() && !u.ReportedAt.IsZero():
		if lacking := p.lackingOn(u); lacking != "" {
			t.failStart(p, m, "it joined without "+lacking)
			return
		}
		p.failures, p.startProblem, m.neededAt = 0, "", time.Now()
		t.change(m, running, "")
	case m.absent, m.ended:
		t.failStart(p, m, "it ended before its node joined; see its log")
	case time.Since(m.changedAt) > p.StartTimeout+min(m.queuedFor, p.QueueTimeout):
		t.failStart(p, m, fmt.Sprintf("its node did not join within %v (start_timeout_seconds)", p.StartTimeout))
	}
}

// lackingOn names what the pool promises and a node lacks. The work would go on asking for further such nodes.
func (p *pool) lackingOn(u *master.Usage) string {
	offered := u.Capacity.Clone()
	offered[yr.UnknownGPU] = u.Capacity.GPUs()
	if short, ok := offered.Fits(p.Resources); !ok {
		return fmt.Sprintf("%s=%s; it offers %s", short, p.Resources[short], u.Capacity)
	}
	for label, values := range p.Labels {
		for _, value := range values {
			if !slices.Contains(u.Labels[label], value) {
				return "the label " + label + "=" + value
			}
		}
	}
	return ""
}

// forget drops a machine that its provider no longer has. A drained node that was switched off is not shown as lost.
func (t *term) forget(m *machine, u *master.Usage) {
	if m.Drained && u.Status == yr.NodeLost && t.nodes.Forget(m.name) != nil {
		return
	}
	t.change(m, gone, "")
}

// asNode describes the machine for a decision.
func (m *machine) asNode(u master.Usage) autoscale.Node {
	n := autoscale.Node{Node: u.Node, Pool: m.Pool, State: autoscale.Unavailable, IdleFor: min(u.IdleFor, time.Since(m.neededAt))}
	n.ID, n.Occupancy = m.name, u.Held
	n.MovableFor = min(n.MovableFor, time.Since(m.neededAt))
	switch {
	case m.State == starting:
		n.State, n.IdleFor = autoscale.Starting, time.Since(m.neededAt)
	case m.State == draining && u.Alive():
		n.State = autoscale.Draining
	case u.Alive() && u.Status.IsDraining():
		n.State = autoscale.Leaving
	case m.State != running || !u.Status.AcceptsWork():
	case u.ReportedAt.IsZero(): // the leader or the node's daemon is new
		n.State = autoscale.Starting
	default:
		n.State = autoscale.Ready
	}
	return n
}

// act sends the request that a machine's saved state calls for.
func (t *term) act(ctx context.Context, m *machine) error {
	p, u := t.pools[m.Pool], t.usage[m.name]
	switch {
	case p == nil, m.State == running:
	case m.State == starting:
		if m.unsent {
			t.start(ctx, p, m)
		}
	case t.shuttingDown() && u.Alive() && !m.evicted: // the provider's signal would only begin a drain
		err := t.nodes.Evict(ctx, m.name)
		m.evicted, m.stopAt = err == nil, time.Now().Add(2*master.ReportEvery)
		return err
	case u.Status.IsDraining() && !m.evicted:
	case u.Alive() && !u.Status.IsDrained() && !m.evicted:
		return t.nodes.SetDraining(ctx, m.name, true)
	case m.State == stopping && !m.busy && !time.Now().Before(m.stopAt):
		t.stop(ctx, p, m)
	}
	return nil
}
