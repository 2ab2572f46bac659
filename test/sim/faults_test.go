package sim

// The faults, and the schedule that a seed draws from them.

import (
	"bytes"
	"context"
	"errors"
	"net/http"
	"slices"
	"sync"
	"time"

	"yr/master/slots"
	"yr/pkg/yr"
)

// fault is something that goes wrong with a node. It returns what repairs it.
type fault struct {
	name   string
	weight int
	begin  func(l *load, n *node, r *random) (repair func())

	onMaster bool // it needs a master
	alone    bool // no other fault overlaps it
}

var faults = []fault{
	{name: "daemon crash", weight: 5, begin: crashDaemon},
	{name: "worker crash", weight: 1, begin: crashWorkers},
	{name: "power loss", weight: 4, begin: losePower},
	{name: "power loss of all nodes, last", weight: 1, begin: loseAllPower, alone: true},
	{name: "pause", weight: 4, begin: pause},
	{name: "partition", weight: 3, begin: partition(true, true)},
	{name: "loss of outgoing packets", weight: 2, begin: partition(true, false)},
	{name: "loss of incoming packets", weight: 2, begin: partition(false, true)},
	{name: "cut of one link", weight: 2, begin: cutLink},
	{name: "slow disk", weight: 2, begin: slowDisk, onMaster: true},
	{name: "stalled disk", weight: 3, begin: stallDisk, onMaster: true},
	{name: "nearly full disk", weight: 2, begin: nearlyFillDisk, onMaster: true},
	{name: "full disk", weight: 2, begin: fillDisk, onMaster: true},
	{name: "clock jump", weight: 2, begin: jumpClock},
	{name: "drain and restart", weight: 2, begin: drainAndStop, alone: true},
	{name: "replacement", weight: 1, begin: replaceMaster, onMaster: true, alone: true},
}

// inject draws and runs count faults. One in four overlaps with another; otherwise the cluster becomes healthy in between.
func (l *load) inject(seed uint64, count int) {
	r := newRandom(seed, 0)
	var weighted []fault
	for _, f := range faults {
		weighted = append(weighted, slices.Repeat([]fault{f}, f.weight)...)
	}
	for count > 0 {
		round := []fault{pick(r, weighted)}
		if second := pick(r, weighted); r.intN(4) == 0 && count > 1 && !round[0].alone && !second.alone {
			round = append(round, second)
		}
		var taken []*node
		var running sync.WaitGroup
		for i, f := range round {
			n, own := l.victim(f, r, taken), newRandom(seed, uint64(2+count-i)) //nolint:gosec // positive
			taken = append(taken, n)
			running.Go(func() {
				time.Sleep(time.Duration(i) * own.between(0, 6*time.Second))
				l.run(f, n, own)
			})
		}
		running.Wait()
		l.awaitHealthy()
		l.keys.checkOldKeys()
		time.Sleep(r.between(0, time.Second))
		count -= len(round)
	}
}

// victim picks a node, and the leader more often than the others.
func (l *load) victim(f fault, r *random, taken []*node) *node {
	nodes := slices.DeleteFunc(l.others(taken...), func(n *node) bool { return f.onMaster && !n.master })
	at, wantsLeader := r.intN(1<<20)%len(nodes), r.intN(4) == 0
	if leader, _ := l.leader(); wantsLeader && slices.Contains(nodes, leader) {
		return leader
	}
	return nodes[at]
}

// run lets a fault last for a moment, or for about as long as the cluster takes to give a node up.
func (l *load) run(f fault, n *node, r *random) {
	lasts := pick(r, []time.Duration{r.between(0, 2*time.Second), r.between(2*time.Second, 6*time.Second), r.between(5*time.Second, 10*time.Second)})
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
		for _, other := range l.others(n) {
			if outgoing {
				paths = append(paths, [2]*machine{n.machine, other.machine})
			}
			if incoming {
				paths = append(paths, [2]*machine{other.machine, n.machine})
			}
		}
		return l.net.drop(paths)
	}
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
	by := r.between(-time.Minute, time.Minute)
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
		l.eventually(string(n.name)+" is declared dead", recoveryTimeout, func() error {
			for _, other := range l.others(n) {
				if slots.Has(other.current().run.Membership().Slots(), n.name) {
					return errors.New("it still has slots")
				}
			}
			return nil
		})
		l.forget(n)
		l.operate(func() *node { return pick(l.random, l.masters()) }, http.MethodDelete, "/yr/v1/masters/"+string(n.name))
		l.printf("  %s is added", l.addNode(true).name)
	}
}
