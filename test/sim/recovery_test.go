package sim

// What operators do after a disaster, and by mistake, while the load runs.

import (
	"bytes"
	"context"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"yr/master/backup"
	"yr/pkg/cluster"
	"yr/pkg/cluster/inprocess"
	"yr/pkg/datadir"
	"yr/pkg/durable/engine"
	"yr/pkg/yr"
)

func underLoad(t *testing.T, agents int, run func(l *load)) {
	seed := setting("YR_SEED", defaultSeed)
	simulate(t, "go test ./test/sim -run "+t.Name(), func(t *testing.T) {
		l := startLoad(startCluster(t, seed, 3, agents), time.Second)
		time.Sleep(3 * time.Second)
		run(l)
		l.printf("%s", l.finish())
	})
}

// newMachine returns a node that is not started, and that the simulation does not count as one of its cluster.
func (s *simulation) newMachine(dir string, name yr.Node, master bool) *node {
	n := &node{machine: s.net.addMachine(), cluster: s, name: name, master: master, dir: filepath.Join(s.dir, dir), log: &logFiles{files: map[string]*logFile{}}}
	check(os.MkdirAll(n.dataDir(), 0o700))
	return n
}

func (n *node) powerOffAndWait() {
	n.powerOff()
	<-n.current().ended
}

func TestAMasterWithAnEmptyDiskVotesAgain(t *testing.T) {
	underLoad(t, 0, func(l *load) {
		for _, n := range l.masters()[1:] { // the founder's command line names no other master
			l.burst()
			n.powerOffAndWait()
			l.streams.loseDisk(n)
			check(os.RemoveAll(n.dataDir()))
			n.log = &logFiles{files: map[string]*logFile{}}
			n.restart()
			l.awaitHealthy()
		}
		l.burst()
		restart := losePower(l, l.founder, nil)
		l.kinds[0].verify() // the two new disks are a majority, and have all records
		restart()
		l.awaitHealthy()
	})
}

// The survivor has led, so it has every acknowledged write.
func TestRecoveryFromOneOfThreeMasters(t *testing.T) {
	underLoad(t, 1, func(l *load) {
		survivor, err := l.leader()
		check(err)
		l.burst()
		var lost []*node
		for _, n := range l.others(survivor) {
			if n.master {
				n.powerOff()
				lost = append(lost, n)
			}
		}
		time.Sleep(6 * time.Second)
		agent := l.all()[3]
		agent.powerOffAndWait()
		survivor.powerOffAndWait()
		survivor.log.access = func(string, string) error { return nil }
		held := survivor.dataDir() // Pebble's lock on this path has outlived the simulated power loss
		survivor.daemons++
		check(os.Rename(held, survivor.dataDir()))
		_, err = backup.Recover(survivor.dataDir(), engine.Options{LogFiles: survivor.log})
		check(err)
		for _, n := range lost {
			l.streams.loseDisk(n)
			l.forget(n)
		}
		l.founder = survivor
		survivor.restart()
		survivor.awaitOpen()
		agent.restart()
		l.addNode(true)
		l.addNode(true)
		l.beginCalm(operationTimeout, operationTimeout)
		time.Sleep(3 * time.Second)
	})
}

// No operation of the original may fail meanwhile.
func TestRestoresAndClonesLeaveTheClusterAlone(t *testing.T) {
	underLoad(t, 1, func(l *load) {
		l.beginCalm(0, operationTimeout)
		restoreBeside(l)
		for _, original := range []*node{l.masters()[1], l.all()[3]} {
			startClone(l, original)
		}
		l.awaitHealthy()
	})
}

// restoreBeside restores a backup under the name of a running master, and works on the result.
func restoreBeside(l *load) {
	counters := l.kinds[0].workload.(*recordLoad)
	counters.mu.Lock()
	acknowledged := counters.highest
	counters.mu.Unlock()
	var file []byte
	check(l.outside.request(context.Background(), l.anyNode(), http.MethodGet, "/yr/v1/backup", nil, &file))

	copied := &simulation{
		t: l.t, dir: l.dir, began: l.began, random: l.random, net: l.net, registry: inprocess.New(), outside: l.outside, trace: l.trace, idle: l.idle,
		ledger: ledger{runs: map[string]*worker{}, holders: map[string]*worker{}}, calendar: newCalendar(),
	}
	entries, more, err := l.registry.List(context.Background(), "/", "", cluster.MaxPage)
	if check(err); more {
		panic("the registry has several pages")
	}
	for _, e := range entries { // a backup has the registry only if that is an etcd
		_, err := copied.registry.Commit(context.Background(), nil, []cluster.Write{{Key: e.Key, Value: e.Value}})
		check(err)
	}
	n := copied.newMachine("restored", l.founder.name, true)
	copied.nodes, copied.founder = []*node{n}, n
	check(backup.Restore(context.Background(), bytes.NewReader(file), n.dataDir(), backup.Lasting{}))
	n.start(nil)
	n.awaitOpen()

	own := newRecordLoad(copied)
	own.highest = acknowledged
	own.verify()
	for number := range 10 {
		copied.confirm("the restored cluster writes", func(ctx context.Context) error { return own.operate(ctx, -1-number) })
	}
	time.Sleep(6 * time.Second)
	n.powerOffAndWait()
}

// startClone starts a copy of a running node, and then makes a new agent of it.
func startClone(l *load, original *node) {
	clone := l.newMachine("clone-of-"+string(original.name), original.name, original.master)
	l.whileIdle(func() {
		check(os.CopyFS(clone.dataDir(), os.DirFS(original.dataDir())))
		clone.log = original.log.survivors(false, l.random)
	})
	clone.start(l.joinAddresses(clone))
	for range 40 {
		if time.Sleep(200 * time.Millisecond); clone.current().run.open.Load() {
			l.violationf("the clone of %s has started", original.name)
		}
	}
	clone.current().parent.end()
	<-clone.current().ended
	_, err := datadir.ResetNode(clone.dataDir())
	check(err)
	clone.name, clone.master = original.name+"-copy", false
	clone.start(l.joinAddresses(clone))
	clone.awaitOpen()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.nodes = append(l.nodes, clone)
}

func TestAClusterSurvivesTheLossOfItsSecondMaster(t *testing.T) {
	scenario(t, 1, 1, func(t *testing.T, l *load) {
		second := l.addNode(true)
		second.awaitOpen()
		second.powerOff()
		l.forget(second) // its etcd has no vote either
		time.Sleep(6 * time.Second)
		l.confirm("the first master writes", func(ctx context.Context) error { return setKey(ctx, l.founder, "k", 1, yr.WriteThrough) })
	})
}

func TestStartsAndDrainsWaitForAMajority(t *testing.T) {
	scenario(t, 3, 2, func(t *testing.T, l *load) {
		masters, starting, drained := l.masters(), l.all()[3], l.all()[4]
		for _, n := range append(masters, starting) {
			n.powerOff()
		}
		starting.restart()
		masters[0].restart()
		first := []*daemonRun{starting.current().run, masters[0].current().run}
		drain := make(chan error, 1)
		go func() { drain <- drained.current().run.Membership().Drain(t.Context(), drained.name, 3*time.Minute) }()
		time.Sleep(30 * time.Second)
		masters[1].restart()
		for i, n := range []*node{starting, masters[0]} {
			if n.awaitOpen(); n.current().run != first[i] {
				l.violationf("the start of %s has failed", n.name)
			}
		}
		if err := <-drain; err != nil {
			l.violationf("the drain has not waited for a leader: %v", err)
		}
	})
}

func TestKeySlotsAreDrainBlockers(t *testing.T) {
	scenario(t, 1, 3, func(t *testing.T, l *load) {
		draining, b, c := l.all()[1], l.all()[2], l.all()[3]
		membership := l.founder.current().run.Membership()
		expect := func(state string, blockers int) {
			var page struct{ Items []yr.Remainder }
			check(l.outside.request(t.Context(), l.founder, http.MethodGet, "/yr/v1/nodes/"+string(draining.name)+"/blockers", nil, &page))
			nodes, err := membership.Nodes(t.Context())
			check(err)
			got := nodes[slices.IndexFunc(nodes, func(n yr.NodeView) bool { return n.ID == draining.name })].State
			if got.String() != state || len(page.Items) != blockers || blockers > 0 && !strings.Contains(page.Items[0].What, "key slots") {
				l.violationf("the node is %s with the blockers %v; want %s with %d for key slots", got, page.Items, state, blockers)
			}
		}
		time.Sleep(10 * time.Second) // the slots spread over the nodes
		draining.setDraining(true)
		draining.endProgram()
		heal := l.net.drop([][2]*machine{{b.machine, c.machine}, {draining.machine, b.machine}}) // slots cannot be copied
		drain := make(chan error, 1)
		go func() { drain <- membership.Drain(t.Context(), draining.name, time.Minute) }()
		time.Sleep(4 * time.Second)
		expect("draining", 1)
		heal()
		check(<-drain)
		expect("drained", 0)
	})
}
