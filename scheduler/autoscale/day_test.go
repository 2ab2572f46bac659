package autoscale

// A day of steady work, bursts, services, actors and stored data, placed by the real scheduler, beside an ideal pool.

import (
	"fmt"
	"math"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"yr/pkg/yr"
	"yr/scheduler"
)

const (
	tick       = 10 * time.Second
	dayTicks   = int(24 * time.Hour / tick)
	startTicks = int(time.Minute / tick)
	idleTicks  = int(idleTime / tick)
	nodeCores  = 8

	movable = 0 // the index in jobSizes of the workers of services and actors
	// Each other job stores one value, which is deleted after valueTicks. A node has room for nodeValues of them.
	valueTicks = int(time.Hour / tick)
	nodeValues = 40
	valueBytes = 1 << 30
)

var jobSizes = []int{1, 4, 2, 1} // cores

// arrivals has, for each tick and size of jobs, their durations in ticks.
type arrivals [][4][]int

// newDay has steady work for 2 to 18 % of the pool, and about 24 bursts for 10 to 200 % of it. Durations vary by half
// around a mean, which is 5 minutes for steady work and 2 to 10 minutes for a burst. Services and actors take about
// 5 % of the pool, with workers that live for 10 minutes to 4 hours.
func newDay(nodes int) arrivals {
	r, day := rand.New(rand.NewPCG(1, 1)), make(arrivals, dayTicks)
	for now := range day {
		add := func(share float64, meanTicks int) {
			for range int(share*float64(nodes*nodeCores)*3/7 + r.Float64()) {
				size := 1 + r.IntN(len(jobSizes)-1)
				day[now][size] = append(day[now][size], meanTicks/2+r.IntN(meanTicks+1))
			}
		}
		add((0.1-0.08*math.Cos(2*math.Pi*float64(now)/float64(dayTicks)))/30, 30)
		for range int(0.05*float64(nodes*nodeCores)/750 + r.Float64()) {
			day[now][movable] = append(day[now][movable], 60+r.IntN(1380))
		}
		if r.IntN(dayTicks/24) == 0 {
			add(0.1+1.9*r.Float64(), 12+r.IntN(49))
		}
	}
	return day
}

// idealTicks has the same start and idle times, but its jobs and values move freely, so nothing is stranded.
func (day arrivals) idealTicks(nodes int) (nodeTicks int) {
	var queues [4][]int
	var needs, sizes []int
	freed, used, wanted := map[int]int{}, 0, 0
	deleted, values := map[int]int{}, 0
	for now := range day {
		used, wanted, values = used-freed[now], wanted-freed[now], values-deleted[now]
		ready := 0
		if now >= startTicks {
			ready = slices.Min(sizes[now-startTicks:])
		}
		for i, size := range jobSizes {
			queues[i], wanted = append(queues[i], day[now][i]...), wanted+size*len(day[now][i])
			for ; len(queues[i]) > 0 && used+size <= ready*nodeCores; queues[i] = queues[i][1:] {
				used += size
				if i != movable {
					values++
					deleted[now+valueTicks]++
				}
				freed[now+queues[i][0]] += size
			}
		}
		needs = append(needs, min(nodes, (wanted+nodeCores-1)/nodeCores))
		sizes = append(sizes, slices.Max(needs[max(0, now-idleTicks):]))
		if now > 0 { // values keep nodes, but start none
			sizes[now] = max(sizes[now], min(sizes[now-1], (values+nodeValues-1)/nodeValues))
		}
		nodeTicks += sizes[now]
	}
	return nodeTicks
}

func threadTime() time.Duration {
	var t unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &t)
	return time.Duration(t.Nano())
}

// dayNode is what a node holds.
type dayNode struct {
	readyAt, usedAt, batchAt int // ticks: of its join, of its last work, and of its last work that cannot move
	jobs                     []dayJob
	values                   []int // when each is deleted
}

type dayJob struct {
	scheduler.Plan
	kind, end int
}

type dayPool struct {
	Pool
	cluster *scheduler.Cluster
	nodes   map[yr.Node]*dayNode
	booting []yr.Node
	queues  [4][]int
	now     int
}

// store puts a value on a node, or on another one if that node is full. It reports whether there was room.
func (p *dayPool) store(n *dayNode, end int) bool {
	for i := 0; i < p.cluster.Len() && (n == nil || len(n.values) >= nodeValues); i++ {
		n = p.nodes[p.cluster.Node(i).ID]
	}
	n.values = append(n.values, end)
	return len(n.values) <= nodeValues
}

// startJobs returns the demand that is left.
func (p *dayPool) startJobs() (demand []scheduler.Demand) {
	for i, size := range jobSizes {
		for ; len(p.queues[i]) > 0; p.queues[i] = p.queues[i][1:] {
			plan := p.cluster.Place("", scheduler.Request{Need: cores(size)})
			if plan.Verdict != scheduler.Placed {
				demand = append(demand, workers(len(p.queues[i]), cores(size)))
				break
			}
			p.cluster.Take(plan)
			n := p.nodes[plan.Node]
			n.jobs = append(n.jobs, dayJob{plan, i, p.now + p.queues[i][0]})
			if i != movable {
				p.store(n, p.now+valueTicks)
			}
		}
	}
	return demand
}

func (p *dayPool) endJobs() {
	for _, n := range p.nodes {
		n.values = slices.DeleteFunc(n.values, func(end int) bool { return end <= p.now })
		n.jobs = slices.DeleteFunc(n.jobs, func(j dayJob) bool {
			if j.end <= p.now {
				p.cluster.Give(j.Plan)
			}
			return j.end <= p.now
		})
	}
}

func (p *dayPool) report(node *scheduler.Node) Node {
	n, r, count := p.nodes[node.ID], Node{Node: *node, Pool: p.Name}, 0
	for _, j := range n.jobs {
		n.usedAt = p.now + 1
		if j.kind == movable {
			count++
		} else {
			n.batchAt = p.now + 1
		}
	}
	if count > 0 {
		r.Movable = []scheduler.Demand{workers(count, cores(jobSizes[movable]))}
	}
	r.IdleFor, r.MovableFor = time.Duration(max(0, p.now-n.usedAt))*tick, time.Duration(max(0, p.now-n.batchAt))*tick
	r.Values, r.Room = uint64(len(n.values))*valueBytes, uint64(max(0, nodeValues-len(n.values)))*valueBytes
	return r
}

func (p *dayPool) drain(tb testing.TB, ids []yr.Node) {
	for i := p.cluster.Len() - 1; i >= 0; i-- {
		if slices.Contains(ids, p.cluster.Node(i).ID) {
			p.cluster.Remove(i)
		}
	}
	for _, id := range ids {
		for _, j := range p.nodes[id].jobs {
			require.Equal(tb, movable, j.kind)
			p.queues[movable] = append(p.queues[movable], j.end-p.now)
		}
		for _, end := range p.nodes[id].values {
			require.True(tb, p.store(nil, end), "a drained value has no room")
		}
		delete(p.nodes, id)
	}
}

// run returns the node-ticks, the most nodes, and the CPU time of the slowest decision.
func (day arrivals) run(tb testing.TB, nodes int) (nodeTicks, peak int, slowest time.Duration) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	p := &dayPool{Pool: poolOf("p", cores(nodeCores), 0, nodes), cluster: scheduler.NewCluster(), nodes: map[yr.Node]*dayNode{}}
	for p.now = range day {
		p.endJobs()
		for ; len(p.booting) > 0 && p.nodes[p.booting[0]].readyAt == p.now; p.booting = p.booting[1:] {
			p.cluster.Add(EmptyNode(&p.Pool.Pool, p.booting[0]))
		}
		for i := range jobSizes {
			p.queues[i] = append(p.queues[i], day[p.now][i]...)
		}
		in := Input{Pools: []Pool{p.Pool}, Demand: p.startJobs()}
		for i := range p.cluster.Len() {
			in.Nodes = append(in.Nodes, p.report(p.cluster.Node(i)))
		}
		for _, id := range p.booting {
			in.Nodes = append(in.Nodes, Node{Node: scheduler.Node{ID: id}, Pool: p.Name, State: Starting})
		}
		began := threadTime()
		d := Decide(in)
		slowest = max(slowest, threadTime()-began)
		for _, id := range d.Needed {
			p.nodes[id].batchAt = max(p.nodes[id].batchAt, p.now)
		}
		p.drain(tb, d.Remove)
		for i := range d.Add {
			id, ready := yr.Node(fmt.Sprint(p.now, "-", i)), p.now+startTicks
			p.booting, p.nodes[id] = append(p.booting, id), &dayNode{readyAt: ready, usedAt: ready, batchAt: ready}
		}
		nodeTicks, peak = nodeTicks+len(p.nodes), max(peak, p.cluster.Len())
	}
	return nodeTicks, peak, slowest
}

func TestADayCostsLittleMoreThanTheIdeal(t *testing.T) {
	day := newDay(100)
	used, peak, _ := day.run(t, 100)
	assert.Equal(t, 100, peak)
	assert.InEpsilon(t, day.idealTicks(100), used, 0.15)
}

func BenchmarkDay(b *testing.B) {
	day := newDay(1000)
	for b.Loop() {
		used, peak, slowest := day.run(b, 1000)
		b.ReportMetric(float64(used)*tick.Hours(), "node-hours")
		b.ReportMetric(float64(day.idealTicks(1000))*tick.Hours(), "ideal-node-hours")
		b.ReportMetric(float64(peak), "peak-nodes")
		b.ReportMetric(slowest.Seconds()*1000, "slowest-decision-ms")
	}
}
