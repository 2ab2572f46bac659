package pools

// The controller on virtual time, with a provider and nodes that do what a test says. test/sim has real nodes.

import (
	"context"
	"errors"
	"maps"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"yr/master"
	"yr/master/pools/provider"
	"yr/pkg/config"
	"yr/pkg/durable/engine"
	"yr/pkg/quota"
	"yr/pkg/yr"
	"yr/scheduler"
	"yr/scheduler/autoscale"
)

// world is the provider and the table of nodes. The test holds mu, except while it sleeps.
type world struct {
	*Controller
	mu      sync.Mutex
	pool    config.Pool
	cluster Cluster
	depose  context.CancelFunc

	demand   []scheduler.Demand
	nodes    map[yr.Node]master.Usage
	machines map[yr.Node]provider.Machine
	started  []yr.Node
	lists    int

	hangs                            bool
	startError, stopError, listError error
}

func inWorld(t *testing.T, workers int, test func(*testing.T, *world)) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{nodes: map[yr.Node]master.Usage{}, machines: map[yr.Node]provider.Machine{}}
		w.pool.Pool = yr.Pool{Name: "p", Resources: yr.Resources{yr.CPU: 1000}, Max: 10, IdleTime: time.Minute}
		w.pool.StartTimeout, w.pool.ProviderTimeout = 2*time.Minute, 10*time.Second
		records := engine.NewMemory()
		require.NoError(t, records.Open(t.Context()))
		defer records.Close(t.Context())
		w.cluster = Cluster{
			Token: func() string { return "" },
			ID:    "first", Records: records, Masters: func() []string { return nil },
			Quotas: func() map[yr.Tenant]quota.Limits { return nil },
		}
		w.mu.Lock()
		defer w.mu.Unlock()
		w.want(workers)
		w.elect(t, w.pool)
		test(t, w)
	})
}

func (w *world) elect(t *testing.T, pools ...config.Pool) {
	cluster := w.cluster
	w.Controller = New(Options{
		Pools: func() []config.Pool { return pools }, NewProvider: func(*config.Pool) provider.Provider { return w },
		Connect: func(context.Context) (Cluster, error) { return cluster, nil },
	})
	ctx, cancel := context.WithCancel(t.Context())
	w.depose = cancel
	go w.Run(ctx, w)
}

func (w *world) sleep(d time.Duration) {
	w.mu.Unlock()
	time.Sleep(d)
	synctest.Wait()
	w.mu.Lock()
}

func (w *world) want(workers int) {
	w.demand = []scheduler.Demand{{Count: workers, Shape: scheduler.Group{Bundles: []scheduler.Request{{Need: w.pool.Resources}}}}}
}

// join lets the first machine's node report, and ends the demand.
func (w *world) join() yr.Node {
	w.sleep(time.Second)
	name := w.started[0]
	w.nodes[name] = master.Usage{Node: autoscale.EmptyNode(&w.pool.Pool, name), Status: yr.NodeReady, ReportedAt: time.Now(), IdleFor: time.Hour}
	w.want(0)
	w.sleep(time.Second)
	return name
}

func (w *world) setStatus(name yr.Node, status string) {
	u := w.nodes[name]
	u.Status = yr.NodeStateNamed(status)
	w.nodes[name] = u
}

func (w *world) locked(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
}

func (w *world) Start(ctx context.Context, name yr.Node, _ string) (err error) {
	hangs := false
	w.locked(func() {
		w.started, hangs, err = append(w.started, name), w.hangs, w.startError
		if !hangs && err == nil {
			w.machines[name] = provider.Machine{}
		}
	})
	if hangs {
		<-ctx.Done()
		return ctx.Err()
	}
	return err
}

func (w *world) Stop(_ context.Context, name yr.Node) (err error) {
	w.locked(func() {
		if err = w.stopError; err == nil {
			delete(w.machines, name)
			w.setStatus(name, "lost")
		}
	})
	return err
}

func (w *world) List(context.Context) (listed map[yr.Node]provider.Machine, err error) {
	w.locked(func() { listed, err, w.lists = maps.Clone(w.machines), w.listError, w.lists+1 })
	return listed, err
}

func (w *world) Usage() (all map[yr.Node]master.Usage) {
	w.locked(func() {
		all = maps.Clone(w.nodes)
		all["master"] = master.Usage{Status: yr.NodeReady, ReportedAt: time.Now(), Demand: w.demand}
	})
	return all
}

func (w *world) SetDraining(_ context.Context, name yr.Node, draining bool) error {
	w.locked(func() { w.setStatus(name, map[bool]string{true: "draining", false: "ready"}[draining]) })
	return nil
}

func (w *world) GiveUp(name yr.Node) error {
	w.locked(func() { w.nodes[name] = master.Usage{Status: yr.NodeLost} })
	return nil
}

func (w *world) Forget(name yr.Node) error {
	w.locked(func() { delete(w.nodes, name) })
	return nil
}

func TestAMomentaryShortfallStartsNothing(t *testing.T) {
	inWorld(t, 8, func(t *testing.T, w *world) {
		w.sleep(confirmAfter - time.Millisecond)
		w.want(0)
		w.sleep(time.Second)
		assert.Empty(t, w.started)
	})
}

func TestTwoLeadersRequestEachMachineOnce(t *testing.T) {
	inWorld(t, 0, func(t *testing.T, w *world) {
		w.sleep(time.Second)
		w.elect(t, w.pool) // the former leader has not noticed
		w.want(8)
		w.sleep(time.Second)
		assert.Len(t, w.started, 8)
		w.sleep(time.Minute)
		assert.Len(t, w.started, 8)
	})
}

func TestARequestThatWasLostWithItsLeaderIsReplacedAndStoppedIfItArrives(t *testing.T) {
	inWorld(t, 1, func(t *testing.T, w *world) {
		w.hangs = true
		w.sleep(time.Second)
		w.depose()
		w.hangs = false
		w.elect(t, w.pool)
		w.sleep(listDelay)
		assert.Len(t, w.started, 1)
		w.sleep(listDelay)
		require.Len(t, w.started, 2)
		w.machines[w.started[0]], w.machines["database"] = provider.Machine{}, provider.Machine{}
		w.sleep(slowList)
		assert.Equal(t, map[yr.Node]provider.Machine{w.started[1]: {}, "database": {}}, w.machines)
	})
}

func TestFailedStartsAreReportedAndRetriedWithBackoff(t *testing.T) {
	for problem, breakIt := range map[string]func(*world){
		"sold out":                   func(w *world) { w.startError = errors.New("sold out") },
		"did not respond within 10s": func(w *world) { w.hangs = true },
		"did not join within 2m0s":   func(*world) {},
	} {
		inWorld(t, 4, func(t *testing.T, w *world) {
			breakIt(w)
			w.sleep(5 * time.Minute)
			assert.Contains(t, w.Views()[0].Problem, problem)
			assert.Greater(t, len(w.started), 4*2, problem)
			assert.LessOrEqual(t, len(w.started), 4*8, problem)
			assert.LessOrEqual(t, len(w.machines), 4, problem)

			w.startError, w.hangs, w.started = nil, false, nil
			for len(w.started) == 0 {
				w.sleep(time.Second)
			}
			w.join()
			assert.Empty(t, w.Views()[0].Problem)
		})
	}
}

func TestANodeWithoutItsPoolsResourcesIsAFailure(t *testing.T) {
	inWorld(t, 1, func(t *testing.T, w *world) {
		w.pool.Resources = yr.Resources{yr.CPU: 500}
		name := w.join()
		assert.Contains(t, w.Views()[0].Problem, "joined without CPU=1")
		assert.Equal(t, yr.NodeDraining, w.nodes[name].Status)
	})
}

func TestAMachineStaysUntilItIsDrainedAndItsProviderHasStoppedIt(t *testing.T) {
	inWorld(t, 1, func(t *testing.T, w *world) {
		name := w.join()
		w.sleep(stuckAfter + 2*time.Minute)
		assert.Contains(t, w.machines, name)
		assert.Contains(t, w.Views()[0].Problem, "has been draining")

		w.want(1)
		w.sleep(time.Second)
		assert.Equal(t, yr.NodeReady, w.nodes[name].Status)
		assert.Len(t, w.started, 1)

		w.want(0)
		w.setStatus(name, "drained")
		w.stopError = errors.New("denied")
		w.sleep(time.Second)
		assert.Contains(t, w.Views()[0].Problem, "cannot be stopped: denied")
		w.stopError, w.listError = nil, errors.New("busy")
		w.sleep(time.Minute)
		assert.Contains(t, w.Views()[0].Problem, "cannot be listed: busy")
		assert.Len(t, w.Views()[0].Machines, 1)
		w.listError = nil
		w.sleep(2 * time.Minute)
		assert.Empty(t, w.Views()[0].Machines)
		assert.Empty(t, w.nodes, "it is not shown as lost")
	})
}

func TestALostNodeHasTimeToReturn(t *testing.T) {
	inWorld(t, 1, func(t *testing.T, w *world) {
		w.setStatus(w.join(), "lost")
		w.sleep(lostTimeout - time.Second)
		assert.Len(t, w.machines, 1)
		w.sleep(2 * time.Second)
		assert.Empty(t, w.machines)
	})
}

func TestAnUnreachableNodeIsGivenUpOnlyWhenItsMachineIsGone(t *testing.T) {
	inWorld(t, 1, func(t *testing.T, w *world) {
		name := w.join()
		w.nodes[name] = master.Usage{Status: yr.NodeUnreachable, Silent: true}
		w.sleep(2 * lostTimeout)
		assert.Len(t, w.machines, 1)
		assert.True(t, w.nodes[name].Silent)
		clear(w.machines)
		w.sleep(time.Minute)
		assert.Equal(t, yr.NodeLost, w.nodes[name].Status)
	})
}

func TestMachinesThatALeaderCannotManageAreShownAndLeftAlone(t *testing.T) {
	inWorld(t, 1, func(t *testing.T, w *world) {
		w.join()
		w.depose()
		w.elect(t)
		w.sleep(time.Second)
		assert.Contains(t, w.Views()[0].Problem, "not in the leader's configuration")
		w.depose()
		w.cluster.ID = "restored"
		clear(w.nodes)
		w.elect(t, w.pool)
		w.sleep(2 * lostTimeout)
		assert.Equal(t, 1, w.Views()[0].Count("foreign"))
	})
}
