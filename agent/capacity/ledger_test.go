package capacity_test

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"yr/agent/capacity"
	"yr/agent/loop"
	"yr/agent/peers"
	"yr/pkg/quota"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
	"yr/scheduler/fair"
)

const gpus, anyGPU = "GPU/A100/count", "GPU/.+/count"

// node is a ledger with simulated pools. In each step, every busy worker finishes one call.
type node struct {
	*capacity.Ledger
	t        *testing.T
	loop     *loop.Loop
	now      time.Time
	workers  []*worker
	attempts int
}

type pool struct {
	n           *node
	claim       capacity.Claim
	ticket      capacity.Ticket
	calls, size int
	finished    int
}

type worker struct {
	capacity.Claim
	pool    *pool
	stopped bool
}

func (w *worker) IdleSince() (time.Time, bool) { return w.Born, w.pool.calls == 0 && !w.stopped }
func (w *worker) Tasks() int                   { return 0 } // so it need not report when it becomes idle
func (w *worker) MayYield() bool               { return true }
func (w *worker) SliceOver() bool              { return w.pool.n.now.Sub(w.Born) >= 2*time.Second }

func (w *worker) Evict(yr.Code, string) {
	w.stopped = true
	w.pool.n.MarkEnding(&w.Claim)
}

func newNode(t *testing.T, cores float64, quotas *quota.Ledger) *node {
	n := &node{t: t, now: time.Now()}
	n.loop = loop.New(loop.Options{Node: "own", Clock: func() time.Time { return n.now }, BeforeUnlock: func() { n.Schedule(func() {}) }})
	t.Cleanup(n.loop.Close)
	n.Ledger = capacity.New(n.loop, peers.New(n.loop, peers.Options{}), capacity.Options{
		Resources: yr.Resources{yr.CPU: yr.Amount(cores), yr.Memory: yr.Amount(cores), "license": yr.Amount(1), gpus: yr.Amount(4)},
		Devices:   map[string][]int{gpus: {0, 1, 2, 3}}, Quotas: quotas,
	})
	return n
}

func (n *node) pool(owner fair.Owner, cpu, memory float64, calls int) *pool {
	return n.poolWith(owner, &wirepb.Options{Cpu: cpu, Memory: memory}, calls)
}

// instance returns the worker of an instance, which holds nothing yet.
func (n *node) instance(owner fair.Owner, options *wirepb.Options) *worker {
	w := &worker{Claim: capacity.NewClaim(owner, options), pool: &pool{n: n, calls: 1}}
	w.ID, w.Instance, w.Holder = yr.NewID(), yr.NewID(), w
	return w
}

func (n *node) poolWith(owner fair.Owner, options *wirepb.Options, calls int) *pool {
	owner.Queue = yr.NewID().String()
	p := &pool{n: n, claim: capacity.NewClaim(owner, options), calls: calls}
	p.requeue()
	return p
}

func (p *pool) Wanted() int { return max(0, p.calls-p.size) }

func (p *pool) requeue() {
	p.n.Cancel(&p.ticket)
	p.claim.First = p.size == 0
	if p.Wanted() > 0 {
		p.n.Wait(&p.ticket, p, new(p.claim))
	}
}

func (p *pool) TryStart() {
	w := &worker{Claim: p.claim, pool: p}
	w.ID, w.Holder, w.Born = yr.NewID(), w, p.n.now
	p.n.attempts++
	if p.n.Acquire(&w.Claim) == nil {
		p.n.workers = append(p.n.workers, w)
		p.size++
		p.requeue()
	}
}

func (n *node) run(steps int) {
	for range steps {
		n.now = n.now.Add(100 * time.Millisecond)
		n.loop.Do(func() { n.Tick() })
		for _, w := range slices.Clone(n.workers) {
			n.loop.Do(func() {
				if p := w.pool; p.calls > 0 && !w.stopped {
					p.calls, p.finished = p.calls-1, p.finished+1
					w.stopped = p.calls > 0 && n.Yield(&w.Claim)
				}
				if w.stopped {
					n.workers = slices.DeleteFunc(n.workers, func(other *worker) bool { return other == w })
					n.Release(&w.Claim)
					w.pool.size--
					w.pool.requeue()
				}
			})
		}
		require.NoError(n.t, n.Check())
	}
}

func TestNoProgramStarvesAndNothingThatFitsWaits(t *testing.T) {
	for seed := range uint64(30) {
		r := rand.New(rand.NewPCG(seed, 0))
		cores := 1 + r.IntN(8)
		n := newNode(t, float64(cores), nil)
		var pools []*pool
		for i := range 2 + r.IntN(4) {
			owner := fair.Owner{Tenant: yr.Tenant(strconv.Itoa(r.IntN(2))), Account: strconv.Itoa(i), Priority: r.IntN(3)}
			size := func() float64 { return float64(1 + r.IntN(1+r.IntN(cores))) }
			pools = append(pools, n.pool(owner, size(), size(), 1<<30))
			n.run(r.IntN(5))
		}
		n.run(50)
		for _, p := range pools {
			p.finished = 0
		}
		for range 400 {
			n.run(1)
			for _, p := range pools {
				_, fits := n.Free().Fits(p.claim.Need)
				require.False(t, fits, "seed %d: %v waits although %v is free", seed, p.claim.Need, n.Free())
			}
		}
		for _, p := range pools {
			require.NotZero(t, p.finished, "seed %d: %+v, which needs %v, starves beside %v", seed, p.claim.Owner, p.claim.Need, n.Holders())
		}
	}
}

func TestWaitingWorkIsNotRetriedWhileNothingChanges(t *testing.T) {
	n := newNode(t, 100, nil)
	n.pool(fair.Owner{}, 100, 1, 1<<30)
	n.run(1)
	for i := range 20_000 {
		n.pool(fair.Owner{}, 1, float64(1+i%2000)/100, 1)
	}
	n.run(1)
	n.attempts = 0
	for range 10 {
		n.loop.Do(n.Changed)
		n.run(1)
	}
	require.LessOrEqual(t, n.attempts, 20, "two for each tick")
}

func TestIdleWorkersAreStoppedOnlyIfThatHelps(t *testing.T) {
	n := newNode(t, 4, nil)
	idle := n.pool(fair.Owner{}, 1, 1, 2)
	n.run(1)
	instance := n.instance(fair.Owner{}, &wirepb.Options{Cpu: 2})
	require.NoError(t, n.Acquire(&instance.Claim))
	n.pool(fair.Owner{}, 3, 1, 1)
	n.run(5)
	require.Equal(t, 2, idle.size)
	small := n.pool(fair.Owner{}, 1, 1, 1)
	n.run(5)
	require.Equal(t, []int{1, 1}, []int{idle.size, small.finished})
}

func TestIdleWorkersYieldToTheirTenantsQuota(t *testing.T) {
	limits := quota.Limits{quota.Instances: 2, quota.CPU: 100, quota.Memory: 100}
	n := newNode(t, 8, quota.New(quota.Options{Limits: map[yr.Tenant]quota.Limits{"t": limits}}))
	idle, others := n.pool(fair.Owner{Tenant: "t"}, 1, 1, 2), n.pool(fair.Owner{Tenant: "other"}, 1, 1, 2)
	n.run(1)
	next := n.pool(fair.Owner{Tenant: "t"}, 1, 1, 1)
	n.run(3)
	require.Equal(t, []int{1, 2, 1}, []int{idle.size, others.size, next.finished})
}

func TestAWorkerThatIsIdleBetweenCallsRetriesNoWaitingWork(t *testing.T) {
	nearAnInstance := []*wirepb.Affinity{{Kind: 20, Type: 3, Tests: []*wirepb.LabelTest{{Key: "absent", Op: 3}}}}
	for name, options := range map[string]*wirepb.Options{
		"CPU":             {Cpu: 8},
		"custom resource": {CustomResources: map[string]float64{"license": 1}},
		"GPU":             {CustomResources: map[string]float64{anyGPU: 1}},
		"affinity":        {Affinities: nearAnInstance},
		"resource group":  {Cpu: 8, ResourceGroup: "g"},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t, 8, nil)
			scarce := &wirepb.Options{Cpu: 1, CustomResources: map[string]float64{"license": 1, anyGPU: 4}}
			require.NoError(t, n.Acquire(&n.instance(fair.Owner{}, scarce).Claim))
			caller := n.pool(fair.Owner{Account: "caller"}, 1, 1, 1)
			n.run(1)
			for size := range 200 {
				options.Memory = float64(1+size) / 100
				n.poolWith(fair.Owner{Account: "waiter"}, proto.CloneOf(options), 1)
			}
			idle := func() { n.OfferIdle(&n.workers[0].Claim) }
			n.loop.Do(idle)
			n.attempts = 0
			for range 100 {
				n.loop.Do(func() { n.Wait(&caller.ticket, caller, &caller.claim) }) // as in a burst of calls
				n.loop.Do(idle)
			}
			require.Zero(t, n.attempts)

			large := n.pool(fair.Owner{Account: "caller"}, 7, 1, 1)
			n.run(3)
			require.Equal(t, 1, large.finished, "work that can use the idle worker's resources gets them")
		})
	}
}
