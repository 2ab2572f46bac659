package autoscale

// A day of steady work and bursts, placed by the real scheduler, beside an ideal pool.

import (
	"fmt"
	"math"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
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
)

var jobSizes = []int{4, 2, 1} // cores

// arrivals has, for each tick and size of jobs, their durations in ticks.
type arrivals [][3][]int

// newDay has steady work for 2 to 18 % of the pool, and about 24 bursts for 10 to 200 % of it. Durations vary by half
// around a mean, which is 5 minutes for steady work and 2 to 10 minutes for a burst.
func newDay(nodes int) arrivals {
	r, day := rand.New(rand.NewPCG(1, 1)), make(arrivals, dayTicks)
	for now := range day {
		add := func(share float64, meanTicks int) {
			for range int(share*float64(nodes*nodeCores)*3/7 + r.Float64()) {
				size := r.IntN(len(jobSizes))
				day[now][size] = append(day[now][size], meanTicks/2+r.IntN(meanTicks+1))
			}
		}
		add((0.1-0.08*math.Cos(2*math.Pi*float64(now)/float64(dayTicks)))/30, 30)
		if r.IntN(dayTicks/24) == 0 {
			add(0.1+1.9*r.Float64(), 12+r.IntN(49))
		}
	}
	return day
}

// idealTicks has the same start and idle times, but its jobs move freely and may span nodes, so no core is stranded.
func (day arrivals) idealTicks(nodes int) (nodeTicks int) {
	var queues [3][]int
	var needs, sizes []int
	freed, used, wanted := map[int]int{}, 0, 0
	for now := range day {
		used, wanted = used-freed[now], wanted-freed[now]
		ready := 0
		if now >= startTicks {
			ready = slices.Min(sizes[now-startTicks:])
		}
		for i, size := range jobSizes {
			queues[i], wanted = append(queues[i], day[now][i]...), wanted+size*len(day[now][i])
			for ; len(queues[i]) > 0 && used+size <= ready*nodeCores; queues[i] = queues[i][1:] {
				used += size
				freed[now+queues[i][0]] += size
			}
		}
		needs = append(needs, min(nodes, (wanted+nodeCores-1)/nodeCores))
		sizes = append(sizes, slices.Max(needs[max(0, now-idleTicks):]))
		nodeTicks += sizes[now]
	}
	return nodeTicks
}

func threadTime() time.Duration {
	var t unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &t)
	return time.Duration(t.Nano())
}

// run returns the node-ticks, the most nodes, and the CPU time of the slowest decision.
func (day arrivals) run(nodes int) (nodeTicks, peak int, slowest time.Duration) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	var queues [3][]int
	var booting []yr.Node
	p, cluster := poolOf("p", cores(nodeCores), 0, nodes), scheduler.NewCluster()
	ending, readyAt, busyUntil := map[int][]scheduler.Plan{}, map[yr.Node]int{}, map[yr.Node]int{}
	for now := range day {
		for _, plan := range ending[now] {
			cluster.Give(plan)
		}
		delete(ending, now)
		for ; len(booting) > 0 && readyAt[booting[0]] == now; booting = booting[1:] {
			cluster.Add(EmptyNode(&p.Pool, booting[0]))
		}
		in := Input{Pools: []Pool{p}}
		for i, size := range jobSizes {
			for queues[i] = append(queues[i], day[now][i]...); len(queues[i]) > 0; queues[i] = queues[i][1:] {
				plan, end := cluster.Place("", scheduler.Request{Need: cores(size)}), now+queues[i][0]
				if plan.Verdict != scheduler.Placed {
					in.Demand = append(in.Demand, workers(len(queues[i]), cores(size)))
					break
				}
				cluster.Take(plan)
				ending[end], busyUntil[plan.Node] = append(ending[end], plan), max(busyUntil[plan.Node], end)
			}
		}
		for i := range cluster.Len() {
			n := cluster.Node(i)
			in.Nodes = append(in.Nodes, Node{Node: *n, Pool: p.Name, IdleFor: time.Duration(max(0, now-busyUntil[n.ID])) * tick})
		}
		for _, id := range booting {
			in.Nodes = append(in.Nodes, Node{Node: scheduler.Node{ID: id}, Pool: p.Name, State: Starting})
		}
		began := threadTime()
		d := Decide(in)
		slowest = max(slowest, threadTime()-began)
		for i := cluster.Len() - 1; i >= 0; i-- {
			if slices.Contains(d.Remove, cluster.Node(i).ID) {
				cluster.Remove(i)
			}
		}
		for range d.Add {
			id := yr.Node(fmt.Sprint(len(readyAt)))
			booting, readyAt[id], busyUntil[id] = append(booting, id), now+startTicks, now+startTicks
		}
		nodeTicks, peak = nodeTicks+cluster.Len()+len(booting), max(peak, cluster.Len())
	}
	return nodeTicks, peak, slowest
}

func TestADayCostsLittleMoreThanTheIdeal(t *testing.T) {
	day := newDay(100)
	used, peak, _ := day.run(100)
	assert.Equal(t, 100, peak)
	assert.InEpsilon(t, day.idealTicks(100), used, 0.15)
}

func BenchmarkDay(b *testing.B) {
	day := newDay(1000)
	for b.Loop() {
		used, peak, slowest := day.run(1000)
		b.ReportMetric(float64(used)*tick.Hours(), "node-hours")
		b.ReportMetric(float64(day.idealTicks(1000))*tick.Hours(), "ideal-node-hours")
		b.ReportMetric(float64(peak), "peak-nodes")
		b.ReportMetric(slowest.Seconds()*1000, "slowest-decision-ms")
	}
}
