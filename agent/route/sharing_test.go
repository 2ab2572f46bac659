package route_test

import (
	"fmt"
	"io"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

const callTime = 200 * time.Millisecond

// fixedRecycleMs is not the default, with which a worker's slice would depend on the CPU time of a real process.
const fixedRecycleMs = 3000

// batch starts a program with minutes of work, and lets it take what it can get.
func (n *node) batch(h *wirepb.Hello) *driver { return n.batchOf(h, callTime) }

func (n *node) batchOf(h *wirepb.Hello, each time.Duration) *driver {
	h.RecycleMs = fixedRecycleMs
	d := n.driver(h)
	f := d.define(half)
	for range 2000 {
		d.call(f, "sleep "+each.String())
	}
	go func() { _, _ = io.Copy(io.Discard, d.nc) }()
	_ = d.nc.SetReadDeadline(time.Time{})
	time.Sleep(3*time.Second + callTime/7)
	return d
}

// sharingLab also waits, at the end, for workers that were killed in their sleep.
func sharingLab(t *testing.T, resources ...yr.Resources) (*lab, []*node) {
	t.Cleanup(func() { time.Sleep(time.Minute) })
	return newLab(t, resources...)
}

func shares(n *node) map[string]float64 {
	shares := map[string]float64{}
	for _, h := range n.current().Holders() {
		shares[h.Account] = h.Share
	}
	return shares
}

func TestNewWorkGetsAWorkerWithinOneCall(t *testing.T) {
	works := map[string]func(d *driver) uint32{
		"function": func(d *driver) uint32 { return d.define(half) },
		"instance": func(d *driver) uint32 { in, _ := d.create("", &wirepb.Options{Cpu: 500}, ""); return in },
		"large":    func(d *driver) uint32 { return d.define(&wirepb.Options{Cpu: 1500}) },
	}
	for name, define := range works {
		for _, at := range [][2]int{{0, 0}, {0, 1}, {1, 0}, {1, 1}} { // only node 0 has cores
			t.Run(fmt.Sprintf("%s on node %d, batch on node %d", name, at[0], at[1]), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					_, nodes := sharingLab(t, cores(2), cores(0))
					nodes[at[1]].batch(&wirepb.Hello{Job: "batch"})
					require.Equal(t, map[string]float64{"batch": 1}, shares(nodes[0]), "a program alone gets everything")
					d, began := nodes[at[0]].driver(&wirepb.Hello{}), time.Now()
					require.Equal(t, "served", d.result(d.call(define(d), "echo served")).text)
					require.Less(t, time.Since(began), callTime+100*time.Millisecond)
					require.Zero(t, nodes[at[1]].current().Counters()["failures_total"], "no running call is killed")
					require.NoError(t, d.nc.Close())
					time.Sleep(2 * time.Second)
					require.Equal(t, map[string]float64{"batch": 1}, shares(nodes[0]), "the batch gets it back")
				})
			})
		}
	}
}

func TestAFullNodeIsDividedBetweenTenantsAndThenBetweenPrograms(t *testing.T) {
	for name, row := range map[string]struct {
		programs []*wirepb.Hello
		want     map[string]float64
	}{
		"equals":     {[]*wirepb.Hello{{Job: "a"}, {Job: "b"}}, map[string]float64{"a": 6, "b": 6}},
		"priorities": {[]*wirepb.Hello{{Job: "a"}, {Job: "b", Priority: 1}}, map[string]float64{"a": 4, "b": 8}},
		"tenants":    {[]*wirepb.Hello{{Job: "a"}, {Job: "b"}, {Job: "c", Tenant: "other", Priority: 5}}, map[string]float64{"a": 3, "b": 3, "c": 6}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				_, nodes := sharingLab(t, cores(6))
				for _, h := range row.programs {
					nodes[0].batch(h)
				}
				started := nodes[0].started()
				time.Sleep(5 * time.Second)
				require.Equal(t, started, nodes[0].started(), "even shares are stable")
				for job, workers := range row.want {
					require.InDelta(t, workers/12, shares(nodes[0])[job], 0.001, job)
				}
			})
		})
	}
}

func TestAProgramKeepsItsWorkerBetweenItsCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, nodes := sharingLab(t, cores(2))
		nodes[0].batch(&wirepb.Hello{})
		d := nodes[0].driver(&wirepb.Hello{})
		f := d.define(half)
		worker := d.result(d.call(f, "who")).text
		for range 20 {
			time.Sleep(30 * time.Millisecond)
			require.Equal(t, worker, d.result(d.call(f, "who")).text)
		}
	})
}

func TestWhyNamesTheHoldersOfItsOwnTenant(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, cores(2))
		for _, h := range []*wirepb.Hello{{Job: "job-ours"}, {Job: "job-theirs", Tenant: "other"}} {
			d := n.driver(h)
			_, id := d.create("", &wirepb.Options{Cpu: 1000}, "")
			d.event(id, yr.StateRunning)
		}
		d := n.driver(&wirepb.Hello{})
		id := d.call(d.define(half), "who")
		d.settle()
		e, _ := n.current().Why(id.String())
		require.Contains(t, e.Reason, "on node node-1, job-ours holds 50%, another tenant holds 50%")
	})
}

func TestANodeOnWhichWorkersDoNotStartIsAvoided(t *testing.T) {
	for _, broken := range [][]int{{0}, {1}, {0, 1}} {
		synctest.Test(t, func(t *testing.T) {
			l, nodes := sharingLab(t, cores(1), cores(1))
			l.withKeys() // the slot map lists the nodes
			for _, i := range broken {
				nodes[i].failing = yr.E("start worker", yr.UserCodeLoad, "there is no such interpreter")
			}
			d := nodes[0].driver(&wirepb.Hello{})
			in, _ := d.create("", &wirepb.Options{Cpu: 500}, "")
			f, ids := d.define(half), []yr.ID{d.call(in, "echo")}
			for range 20 {
				ids = append(ids, d.call(f, "sleep 100ms"))
			}
			for _, id := range ids {
				if len(broken) == len(nodes) {
					require.Contains(t, d.result(id).text, "there is no such interpreter")
				} else {
					require.Equal(t, yr.OK, d.result(id).code, "nodes %v are broken: %s", broken, d.result(id).text)
				}
			}
		})
	}
}

// meanShare returns an account's share of all nodes over the next half minute.
func meanShare(nodes []*node, account string) (mean float64) {
	const samples = 60
	for range samples {
		time.Sleep(503 * time.Millisecond)
		for _, n := range nodes {
			mean += shares(n)[account] / float64(samples*len(nodes))
		}
	}
	return mean
}

func TestASecondProgramGetsItsShareOfEveryNode(t *testing.T) {
	for name, row := range map[string]struct {
		nodes, driver int
		cores, want   float64
		priority      int64
	}{
		"3 nodes":                    {nodes: 3, cores: 2, want: 0.5},
		"8 nodes":                    {nodes: 8, cores: 1, want: 0.5},
		"drivers on different nodes": {nodes: 4, driver: 1, cores: 2, want: 0.5},
		"three workers on a node":    {nodes: 3, cores: 1.5, want: 0.5},
		"a higher priority":          {nodes: 3, cores: 3, priority: 1, want: 2.0 / 3},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				_, nodes := sharingLab(t, slices.Repeat([]yr.Resources{cores(row.cores)}, row.nodes)...)
				nodes[0].batchOf(&wirepb.Hello{Job: "first"}, time.Second)
				nodes[row.driver].batchOf(&wirepb.Hello{Job: "second", Priority: row.priority}, time.Second)
				time.Sleep(15 * time.Second)
				require.InDelta(t, row.want, meanShare(nodes, "second"), 0.05)
			})
		})
	}
}

func TestALargeRequestCollectsRemoteWorkersWhoseCallsAreLong(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, nodes := sharingLab(t, append(slices.Repeat([]yr.Resources{cores(2)}, 7), cores(0))...)
		batch := nodes[0].driver(&wirepb.Hello{RecycleMs: fixedRecycleMs})
		f := batch.define(half)
		for i := range 200 {
			batch.call(f, fmt.Sprintf("sleep %ds", 8+i*5%13))
		}
		time.Sleep(3 * time.Second)
		d := nodes[7].driver(&wirepb.Hello{})
		d.create("", &wirepb.Options{Cpu: 2000, ScheduleTimeoutMs: 60_000}, "")
		time.Sleep(18 * time.Second) // every worker finishes one call
		require.Equal(t, yr.StateRunning.String(), nodes[7].current().Instances()[0].State)
	})
}
