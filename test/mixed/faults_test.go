//go:build long

// This file injects the faults and records them.

package mixed

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
	"yr/test/harness"
)

// never is the end of an event that has not ended.
var never = instant(math.Inf(1))

func now() instant { return instant(time.Now().UnixMicro()) / 1e6 }

// injectFaults upgrades the nodes, and then injects rounds of all faults until the deadline. It finishes the first round.
func (s *soak) injectFaults(deadline time.Time) {
	s.stutter()
	s.upgradeAll()
	faults := s.faults()
	names := strings.Fields(os.Getenv("YR_SOAK_FAULTS"))
	require.Subset(s.t, slices.Sorted(maps.Keys(faults)), names, "YR_SOAK_FAULTS must suit YR_SOAK_SHAPES")
	if len(names) == 0 {
		names = append(slices.Sorted(maps.Keys(faults)), "crash")
	}
	for round := 0; ; round++ {
		for _, i := range s.random.Perm(len(names)) {
			if round > 0 && time.Now().After(deadline) {
				return
			}
			faults[names[i]]()
		}
	}
}

// faults returns the faults that the shape allows.
func (s *soak) faults() map[string]func() {
	faults := map[string]func(){
		"pause":  func() { s.pause(s.anyNode()) },
		"starve": func() { s.starve(s.anyNode()) },

		"freeze":     func() { s.silence(s.freeze, s.anyNode()) },
		"freeze-two": func() { s.silence(s.freeze, s.anyNodes(2)...) },
		"cut":        func() { s.silence(s.partition, s.anyNodes(len(s.Alive())/2)...) },
		"cut-leader": func() { s.silence(s.partition, s.membership()) },
		"cut-all":    func() { s.silence(s.isolate, s.Alive()...) },

		"crash":     func() { s.crash(s.anyNode()) },
		"crash-two": func() { s.crash(s.anyNodes(2)...) },
		"power":     func() { s.powerCycle(s.anyNode()) },
		"power-two": func() { s.powerCycle(s.anyNodes(2)...) },
		"give-up":   s.giveUp,

		"outage+outage": s.overlapOutages,
		"outage+crash":  func() { s.duringOutage(s.kill) },
		"outage+power":  func() { s.duringOutage(s.powerOff) },
	}
	if s.setsClocks {
		faults["clock-ahead"] = func() { s.wrongClock(1) }
		faults["clock-back"] = func() { s.wrongClock(-1) }
		faults["clock+crash"] = s.crashBesideWrongClock
	}
	if s.dataOnly() {
		return faults
	}
	faults["drain"] = func() { s.drain(s.anyNode()) }
	faults["upgrade"] = func() { s.upgrade(s.anyNode()) }
	faults["restart"] = func() { s.restart(s.anyNode()) }
	if s.spare {
		faults["join"] = s.addOrRemove
	}
	if len(s.volumes) == s.masters {
		faults["fill"] = s.fillDisk
		if s.masters > 1 { // only another master can report the stall
			faults["stall"] = s.stallDisk
		}
	}
	return faults
}

func (s *soak) pause(n *harness.Node) {
	s.inject("short pause", n, delays, func() {
		n.Host.Pause()
		time.Sleep(s.seconds(0.5, 2.5))
		n.Host.Resume()
	})
}

// starve lets a daemon run just long enough to request objects. Their bytes then wait in sockets while the senders
// reuse their whole store.
func (s *soak) starve(n *harness.Node) {
	s.inject("starve the daemon", n, delays, func() {
		for range 12 {
			s.stall(n, s.seconds(0.4, 1))
		}
	})
}

// stall stops a daemon for some time, and lets it run for a moment.
func (s *soak) stall(n *harness.Node, stopped time.Duration) {
	daemon := n.Child()
	require.NotZero(s.t, daemon, "the daemon of %s has ended by itself", n.Name)
	_ = syscall.Kill(daemon, syscall.SIGSTOP)
	time.Sleep(stopped)
	_ = syscall.Kill(daemon, syscall.SIGCONT)
	time.Sleep(s.seconds(0.02, 0.1))
}

func (s *soak) crash(nodes ...*harness.Node) {
	s.kill(nodes...)
	s.settle()
}

// kill kills the daemons of nodes at once. Their parents start new ones.
func (s *soak) kill(nodes ...*harness.Node) {
	s.begin("kill the daemon", crashes, nodes...)
	for _, n := range nodes {
		s.killed[n] = n.Child()
		require.NotZero(s.t, s.killed[n], "the daemon of %s has ended by itself", n.Name)
		n.Kill()
	}
}

func (s *soak) powerCycle(nodes ...*harness.Node) {
	s.powerOff(nodes...)
	time.Sleep(s.seconds(0, 8)) // The nodes return before or after they are declared unreachable.
	s.start(nodes...)
	s.settle()
}

func (s *soak) powerOff(nodes ...*harness.Node) {
	s.begin("power off", dies, nodes...)
	for _, n := range nodes {
		n.Host.Pause()
	}
	// Slots may have moved since begin. The leader notices the pause only after seconds, so this map has no verdict.
	latest := s.observeSlots()
	s.mu.Lock()
	for i := len(s.events) - len(nodes); i < len(s.events); i++ {
		s.events[i].before.slots = slices.Concat(s.events[i].before.slots, latest)
	}
	s.mu.Unlock()
	for _, n := range nodes {
		n.PowerOff()
	}
}

// giveUp leaves a node switched off until an operator has given it up, which needs a leader.
func (s *soak) giveUp() {
	pair := s.anyNodes(2)
	if s.masters == 1 && pair[0] == s.Nodes[0] {
		slices.Reverse(pair)
	}
	gone, operator := pair[0], pair[1]
	s.powerOff(gone)
	// The state "unreachable" can come earlier, when other nodes fail to connect.
	harness.Eventually(s.t, "the silence of "+gone.Name, func() (bool, string) {
		views, err := operator.Views()
		down := slices.ContainsFunc(views, func(v yr.NodeView) bool { return string(v.ID) == gone.Name && v.Down() })
		return down, fmt.Sprint(views, err)
	})
	s.operate(operator, "give-up", gone.Name)
	s.State(gone, "lost")
	time.Sleep(s.seconds(2, 8))
	s.start(gone)
	s.settle()
}

func (s *soak) drain(n *harness.Node) {
	s.inject("drain", n, moves, func() {
		s.operate(n, "drain", n.Name, "--timeout", "3m")
		s.operate(n, "uncordon", n.Name)
	})
}

func (s *soak) restart(n *harness.Node) {
	s.inject("restart", n, stops, func() {
		s.operate(n, "stop")
		n.PowerOff() // ends the programs, which have lost their sessions
		s.start(n)
	})
}

// upgrade drains the node first, so nothing may fail. A node that is current goes through the same steps.
func (s *soak) upgrade(n *harness.Node) {
	s.inject("upgrade", n, moves, func() {
		s.operate(n, "drain", n.Name, "--timeout", "3m")
		s.operate(n, "stop")
		n.Binary = harness.Binary(s.t)
		s.start(n)
		s.operate(n, "uncordon", n.Name)
	})
}

// addOrRemove has the spare node join with an empty disk, or leave. It may join with the last release, and is then upgraded.
func (s *soak) addOrRemove() {
	n := s.extra()
	if slices.Contains(s.Alive(), n) {
		s.inject(leaveName, n, moves, func() {
			s.operate(n, "leave", "--timeout", "3m")
			require.NoError(s.t, os.RemoveAll(filepath.Join(n.Prefix, "data")))
		})
		return
	}
	if s.random.IntN(2) == 0 && s.released != "" {
		n.Binary = s.released
	}
	s.inject("join", n, delays, func() { n.Join(s.settings(n)...) })
	if n.Binary == s.released {
		s.upgrade(n)
	}
}

// inject records a fault of one node, causes it, and waits until the cluster is whole.
func (s *soak) inject(name string, n *harness.Node, cost effect, cause func()) {
	s.begin(name, cost, n)
	cause()
	s.settle()
}

// begin records a fault of nodes. No program starts on them until settle.
func (s *soak) begin(name string, cost effect, nodes ...*harness.Node) {
	var before placement
	if cost != delays {
		before = s.observe()
	}
	s.faultCount++
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, n := range nodes {
		s.events = append(s.events, event{name, n.Name, cost, now(), never, before})
	}
	s.usable = slices.DeleteFunc(s.usable, func(n *harness.Node) bool { return slices.Contains(nodes, n) })
}

// settle ends all faults when the cluster is whole. It checks the auditor's keys before the next fault can explain a loss.
func (s *soak) settle() {
	for n, daemon := range s.killed {
		n.Restarted(daemon)
	}
	clear(s.killed)
	s.Whole()
	s.mu.Lock()
	for i := range s.events {
		if e := &s.events[i]; e.ended == never {
			e.ended = now()
			s.t.Log(*e)
		}
	}
	s.usable = s.Alive()
	s.mu.Unlock()
	s.checkInvariants()
	if s.auditor != nil { // A tree checks its own data, and chooses the time of its next fault.
		s.run(s.auditor, "audit")
		s.stutter()
	}
}

// checkInvariants has every daemon check its tables. No fault explains a broken invariant.
func (s *soak) checkInvariants() {
	if err := s.Check(); err != nil {
		s.fail(now(), "%v", err)
	}
}

// stutter fills the time between faults, and explains no error.
func (s *soak) stutter() {
	for range 2 {
		s.stall(s.anyNode(), s.seconds(1, 2))
		time.Sleep(s.seconds(1, 2))
	}
}

// operate runs a command of yr. The run goes on if it fails.
func (s *soak) operate(n *harness.Node, args ...string) {
	began := now()
	r := n.Command(append([]string{n.Binary, "--log-dir-prefix", n.Prefix}, args...)...).WaitFor(hang)
	if r.Code != 0 {
		s.fail(began, "%v", r)
	}
}

func (s *soak) anyNode() *harness.Node { return s.anyNodes(1)[0] }

func (s *soak) anyNodes(count int) []*harness.Node {
	alive := s.Alive()
	s.random.Shuffle(len(alive), func(i, j int) { alive[i], alive[j] = alive[j], alive[i] })
	return alive[:count]
}

func (s *soak) seconds(least, most float64) time.Duration {
	return time.Duration((least + s.random.Float64()*(most-least)) * float64(time.Second))
}

// history returns the faults so far in order, and the moves of values that full nodes have logged.
func (s *soak) history() []event {
	s.mu.Lock()
	events := slices.Clone(s.events)
	s.mu.Unlock()
	for _, n := range s.Nodes {
		logs, _ := filepath.Glob(filepath.Join(n.Prefix, "2*", "logs", n.Name+"-function_*.log"))
		for _, path := range logs {
			text, _ := os.ReadFile(path)
			events = append(events, loggedOverflows(n.Name, text)...)
		}
	}
	slices.SortFunc(events, func(a, b event) int { return cmp.Compare(a.began, b.began) })
	return events
}

func loggedOverflows(node string, log []byte) (events []event) {
	for line := range bytes.Lines(log) {
		var entry struct {
			To   string
			Time time.Time
		}
		if bytes.Contains(line, []byte("large values are offered to another node")) && json.Unmarshal(line, &entry) == nil {
			at := instant(entry.Time.UnixMilli()) / 1000
			events = append(events, event{overflowName + entry.To, node, overflows, at - 1, at, placement{}})
		}
	}
	return events
}
