package sim

// The faults, and the schedule that a seed draws from them.

import (
	"bytes"
	"context"
	"net/http"
	"slices"
	"sync"
	"time"

	"yr/pkg/yr"
)

// fault is something that goes wrong with a node. It returns what repairs it.
type fault struct {
	name   string
	weight int
	begin  func(l *load, n *node, r *random) (repair func())

	onMaster bool // it needs a master
	alone    bool // no other fault overlaps it
	outage   bool // it destroys nothing
	spare    bool // the cluster must be able to do without the node
}

var faults = []fault{
	{name: "daemon crash", weight: 5, begin: crashDaemon},
	{name: "worker crash", weight: 1, begin: crashWorkers},
	{name: "power loss", weight: 4, begin: losePower},
	{name: "power loss of all nodes, last", weight: 1, begin: loseAllPower, alone: true},
	{name: "pause", weight: 4, begin: pause, outage: true},
	{name: "pause of several nodes, first", weight: 2, begin: pauseSeveral, outage: true},
	{name: "split of the network, side", weight: 2, begin: splitNetwork, outage: true},
	{name: "outage of the whole network, also", weight: 1, begin: cutAll, outage: true},
	{name: "power loss and death", weight: 1, begin: untilDead(losePower), alone: true, spare: true},
	{name: "partition and death", weight: 1, begin: untilDead(partition(true, true)), alone: true, spare: true},
	{name: "partition", weight: 3, begin: partition(true, true), outage: true},
	{name: "loss of outgoing packets", weight: 2, begin: partition(true, false), outage: true},
	{name: "loss of incoming packets", weight: 2, begin: partition(false, true), outage: true},
	{name: "cut of one link", weight: 2, begin: cutLink, outage: true},
	{name: "slow disk", weight: 2, begin: slowDisk, onMaster: true},
	{name: "stalled disk", weight: 3, begin: stallDisk, onMaster: true},
	{name: "nearly full disk", weight: 2, begin: nearlyFillDisk, onMaster: true},
	{name: "full disk", weight: 2, begin: fillDisk, onMaster: true},
	{name: "clock jump", weight: 2, begin: jumpClock},
	{name: "drain and restart", weight: 2, begin: drainAndStop, alone: true, spare: true},
	{name: "replacement", weight: 1, begin: replaceMaster, onMaster: true, alone: true, spare: true},
}

// inject draws and runs count faults. One round in three has two that overlap; otherwise the cluster becomes healthy in between.
func (l *load) inject(seed uint64, count int) {
	r := newRandom(seed, 0)
	var weighted []fault
	for _, f := range faults {
		if len(l.candidates(f, nil)) > 0 {
			weighted = append(weighted, slices.Repeat([]fault{f}, f.weight)...)
		}
	}
	for count > 0 {
		round := []fault{pick(r, weighted)}
		taken := []*node{l.victim(round[0], r, nil)}
		second := pick(r, weighted)
		mayOverlap := count > 1 && !round[0].alone && !second.alone && len(l.candidates(second, taken)) > 0
		if r.intN(3) == 0 && mayOverlap {
			round, taken = append(round, second), append(taken, l.victim(second, r, taken))
		}
		finishOrdinaryWork := func() {}
		if round[0].outage && round[len(round)-1].outage {
			finishOrdinaryWork = l.beginOrdinaryWork(taken[0])
		}
		var running sync.WaitGroup
		for i, f := range round {
			n, own := taken[i], newRandom(seed, uint64(2+count-i)) //nolint:gosec // positive
			running.Go(func() {
				time.Sleep(time.Duration(i) * own.between(0, 6*time.Second))
				l.run(f, n, own)
			})
		}
		running.Wait()
		l.awaitHealthy()
		l.checkInvariants()
		finishOrdinaryWork()
		l.keys.checkOldKeys()
		time.Sleep(r.between(0, time.Second))
		count -= len(round)
	}
}

func (l *load) candidates(f fault, taken []*node) []*node {
	return slices.DeleteFunc(l.others(taken...), func(n *node) bool {
		isOnlyMaster := n.master && len(l.masters()) == 1
		return f.onMaster && !n.master || f.spare && isOnlyMaster
	})
}

// victim picks a node, and the leader more often than the others.
func (l *load) victim(f fault, r *random, taken []*node) *node {
	nodes := l.candidates(f, taken)
	at, wantsLeader := r.intN(1<<20)%len(nodes), r.intN(4) == 0
	if leader, _ := l.leader(); wantsLeader && slices.Contains(nodes, leader) {
		return leader
	}
	return nodes[at]
}

// run lets a fault last for a moment, for about as long as a node takes to become unreachable, or for longer.
func (l *load) run(f fault, n *node, r *random) {
	lasts := pick(r, []time.Duration{r.between(0, 2*time.Second), r.between(2*time.Second, 6*time.Second), r.between(5*time.Second, 13*time.Second)})
	l.burst()
	l.printf("%s of %s", f.name, n.name)
	repair := f.begin(l, n, r)
	if repair == nil {
		return
	}
	time.Sleep(lasts)
	l.burst()
	l.printf("  end of %s of %s", f.name, n.name)
	repair()
}

func crashDaemon(_ *load, n *node, _ *random) func() {
	n.crashDaemon()
	return nil
}

func crashWorkers(_ *load, n *node, _ *random) func() {
	for _, w := range n.current().parent.liveWorkers() {
		w.cancel()
		w.setPaused(false) // a killed process closes its connection even if it was paused
	}
	return nil
}

func losePower(_ *load, n *node, _ *random) func() {
	n.powerOff()
	return n.restart
}

func loseAllPower(l *load, last *node, _ *random) func() {
	nodes := append(l.others(last), last)
	for _, n := range nodes {
		n.powerOff()
	}
	return func() {
		for _, n := range nodes {
			n.restart()
		}
	}
}

func pause(_ *load, n *node, _ *random) func() {
	run := n.current().run
	run.setPaused(true)
	return func() { run.setPaused(false) }
}

// partition cuts a node off from the other nodes. Clients still reach it.
func partition(outgoing, incoming bool) func(*load, *node, *random) func() {
	return func(l *load, n *node, _ *random) func() {
		var paths [][2]*machine
		for _, other := range l.machinesBut(n) {
			if outgoing {
				paths = append(paths, [2]*machine{n.machine, other})
			}
			if incoming {
				paths = append(paths, [2]*machine{other, n.machine})
			}
		}
		return l.net.drop(paths)
	}
}

// machinesBut includes that of an outside etcd.
func (l *load) machinesBut(nodes ...*node) (list []*machine) {
	for _, n := range l.others(nodes...) {
		list = append(list, n.machine)
	}
	if l.etcd != nil {
		list = append(list, l.etcd)
	}
	return list
}

// several returns a node and about half of the others.
func (l *load) several(n *node, r *random) []*node {
	nodes := slices.DeleteFunc(l.others(n), func(*node) bool { return r.intN(2) == 0 })
	for _, other := range nodes {
		l.printf("  and %s", other.name)
	}
	return append(nodes, n)
}

func (l *load) beginOnEach(nodes []*node, begin func(*load, *node, *random) func()) (repairAll func()) {
	var repairs []func()
	for _, n := range nodes {
		repairs = append(repairs, begin(l, n, nil))
	}
	return func() {
		for _, repair := range repairs {
			repair()
		}
	}
}

func pauseSeveral(l *load, n *node, r *random) func() { return l.beginOnEach(l.several(n, r), pause) }

func cutAll(l *load, _ *node, _ *random) func() { return l.beginOnEach(l.all(), partition(true, true)) }

func splitNetwork(l *load, n *node, r *random) func() {
	var paths [][2]*machine
	side := l.several(n, r)
	for _, other := range l.machinesBut(side...) {
		for _, n := range side {
			paths = append(paths, [2]*machine{n.machine, other}, [2]*machine{other, n.machine})
		}
	}
	return l.net.drop(paths)
}

// untilDead has an operator give the node up during a fault.
func untilDead(begin func(*load, *node, *random) func()) func(*load, *node, *random) func() {
	return func(l *load, n *node, r *random) func() {
		defer l.giveUp(n)
		return begin(l, n, r)
	}
}

// awaitUnreachable returns the first node that knows of the leader's verdict.
func (s *simulation) awaitUnreachable(n *node) *node {
	for deadline := time.Now().Add(recoveryTimeout); time.Now().Before(deadline); time.Sleep(observeEvery) {
		for _, other := range s.others(n) {
			isUnreachable := func(member yr.SlotNode) bool { return member.ID == n.name && member.State == yr.NodeUnreachable }
			if run := other.current().run; run.open.Load() && slices.ContainsFunc(run.Membership().Slots().Nodes, isUnreachable) {
				return other
			}
		}
	}
	s.violationf("%s is not declared unreachable", n.name)
	return nil
}

// giveUp does what `yr give-up` does.
func (s *simulation) giveUp(n *node) {
	through := s.awaitUnreachable(n)
	s.observe(func(d *deaths) { d.of(n.name).die(d.of(n.name).incarnation) })
	s.operate(func() *node { return through }, http.MethodPost, "/yr/v1/nodes/"+string(n.name)+"/give-up")
}

func (n *node) loseForGood() {
	n.powerOff()
	n.cluster.giveUp(n)
}

func cutLink(l *load, n *node, r *random) func() {
	other := pick(r, l.others(n))
	l.printf("  to %s", other.name)
	return l.net.drop([][2]*machine{{n.machine, other.machine}, {other.machine, n.machine}})
}

func slowDisk(_ *load, n *node, _ *random) func() {
	n.disk.slow.Add(1)
	return func() { n.disk.slow.Add(-1) }
}

// stallDisk lets no write of the records finish. The master's etcd stops too.
func stallDisk(l *load, n *node, _ *random) func() {
	l.net.change(func() { n.disk.stalled.Add(1) })
	return func() { l.net.change(func() { n.disk.stalled.Add(-1) }) }
}

// nearlyFillDisk leaves less than the reserve, so new data is refused although the disk takes writes.
func nearlyFillDisk(_ *load, n *node, _ *random) func() {
	n.disk.nearlyFull.Add(1)
	return func() { n.disk.nearlyFull.Add(-1) }
}

func fillDisk(_ *load, n *node, _ *random) func() {
	n.disk.full.Add(1)
	return func() { n.disk.full.Add(-1) }
}

func jumpClock(l *load, n *node, r *random) func() {
	by := r.between(-l.chosen.maxClockStep(), l.chosen.maxClockStep())
	l.printf("  by %v", by.Round(time.Second))
	n.skew.Add(int64(by))
	return func() { n.skew.Add(-int64(by)) }
}

// drain ends the node's program, and waits until the node is empty.
func (l *load) drain(n *node) {
	n.setDraining(true)
	n.endProgram()
	path := "/yr/v1/nodes/" + string(n.name)
	l.eventually(string(n.name)+" is drained", 2*recoveryTimeout, func() error {
		var progress []byte
		err := l.outside.request(context.Background(), l.anyNode(), http.MethodPost, path+"/drain?timeout=60s", nil, &progress)
		if err == nil && !bytes.Contains(progress, []byte(`"done":true`)) {
			err = yr.E("drain", yr.DeadlineExceeded, "%s", lastLine(string(progress)))
		}
		return err
	})
	l.printf("  %s is drained", n.name)
	if l.keys != nil {
		l.keys.followMoves(n)
	}
}

// drainAndStop does what an operator does to a machine that needs maintenance.
func drainAndStop(l *load, n *node, _ *random) func() {
	l.drain(n)
	n.stop()
	return func() {
		n.restart()
		n.awaitOpen()
		l.operate(l.anyNode, http.MethodDelete, "/yr/v1/nodes/"+string(n.name)+"/cordon")
		n.setDraining(false)
	}
}

// replaceMaster loses a master with its disk, removes it, and adds a new one at another address.
func replaceMaster(l *load, n *node, _ *random) func() {
	n.powerOffAndWait()
	if l.streams != nil {
		l.streams.loseDisk(n)
	}
	return func() {
		l.awaitUnreachable(n)
		l.forget(n)
		l.operate(func() *node { return pick(l.random, l.masters()) }, http.MethodDelete, "/yr/v1/masters/"+string(n.name))
		l.printf("  %s is added", l.addNode(true).name)
	}
}
