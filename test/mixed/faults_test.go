//go:build long

// This file injects the faults, one at a time, and records them.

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

	"yr/test/harness"
)

// never is the end of an event that has not ended.
var never = instant(math.Inf(1))

func now() instant { return instant(time.Now().UnixMicro()) / 1e6 }

// injectFaults upgrades the nodes, and then injects rounds of all faults until the deadline. It finishes the first round.
func (s *soak) injectFaults(deadline time.Time) {
	s.stutter()
	if s.released != "" {
		for _, i := range s.random.Perm(masters) {
			s.upgrade(s.Nodes[i])
		}
	}
	faults := map[string]func(*harness.Node){
		"pause": s.pause, "starve": s.starve, "freeze": s.freeze, "crash": s.crash, "power": s.powerOff,
		"drain": s.drain, "upgrade": s.upgrade, "restart": s.restart, "join": s.addOrRemove,
	}
	if len(s.volumes) == masters {
		faults["fill"], faults["stall"] = s.fillDisk, s.stallDisk
	}
	names := strings.Fields(os.Getenv("YR_SOAK_FAULTS"))
	require.Subset(s.t, slices.Sorted(maps.Keys(faults)), names, "YR_SOAK_FAULTS")
	if len(names) == 0 {
		names = append(slices.Sorted(maps.Keys(faults)), "crash")
	}
	for round := 0; ; round++ {
		for _, i := range s.random.Perm(len(names)) {
			if round > 0 && time.Now().After(deadline) {
				return
			}
			s.awaitReplicas()
			faults[names[i]](s.anyNode())
		}
	}
}

// awaitReplicas waits until every key is on two nodes again. Before that, a death would be a second fault.
func (s *soak) awaitReplicas() {
	began := now()
	for _, n := range s.Alive() {
		api := n.API()
		harness.Eventually(s.t, "two copies of every key", func() (bool, string) {
			view, err := api.DataSystem(s.t.Context())
			state := fmt.Sprintf("%s sees %d slots with one copy; error: %v", n.Name, view.Unreplicated, err)
			return err == nil && view.Unreplicated == 0, state
		})
		api.Close()
	}
	if waited := now() - began; waited > 1 {
		s.t.Logf("waited %.1f s for two copies of every key", waited)
	}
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

func (s *soak) freeze(n *harness.Node) {
	s.inject("pause until declared dead", n, dies, func() {
		n.Host.Pause()
		s.State(n, "lost")
		n.Host.Resume()
	})
}

func (s *soak) crash(n *harness.Node) {
	s.inject("kill the daemon", n, crashes, func() {
		daemon := n.Child()
		n.Kill()
		n.Restarted(daemon)
	})
}

func (s *soak) powerOff(n *harness.Node) {
	s.inject("power off", n, dies, func() {
		n.PowerOff()
		time.Sleep(s.seconds(0, 8)) // The node returns before or after it is declared dead.
		s.start(n)
	})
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

// addOrRemove has the fourth node join with an empty disk, or leave. It may join with the last release, and is then upgraded.
func (s *soak) addOrRemove(*harness.Node) {
	n := s.Nodes[masters]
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
	s.inject("join", n, delays, func() { s.start(n) })
	if n.Binary == s.released {
		s.upgrade(n)
	}
}

// inject records a fault, causes it, and waits until the cluster is whole. No program starts on the node meanwhile.
func (s *soak) inject(name string, n *harness.Node, cost effect, cause func()) {
	e := event{name: name, node: n.Name, effect: cost, began: now(), ended: never}
	s.mu.Lock()
	s.events = append(s.events, e)
	s.usable = slices.DeleteFunc(s.Alive(), func(other *harness.Node) bool { return other == n })
	s.mu.Unlock()

	cause()
	s.Whole()

	e.ended = now()
	s.mu.Lock()
	s.events[len(s.events)-1] = e
	s.usable = s.Alive()
	s.mu.Unlock()
	s.t.Log(e)
	s.stutter()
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

func (s *soak) anyNode() *harness.Node {
	alive := s.Alive()
	return alive[s.random.IntN(len(alive))]
}

func (s *soak) seconds(least, most float64) time.Duration {
	return time.Duration((least + s.random.Float64()*(most-least)) * float64(time.Second))
}

// history returns the faults so far, in order. They include the deaths in the nodes' logs, because an overloaded machine
// can stretch a short pause or a daemon's restart until the node is declared dead.
func (s *soak) history() []event {
	s.mu.Lock()
	events := slices.Clone(s.events)
	s.mu.Unlock()
	for _, n := range s.Nodes {
		logs, _ := filepath.Glob(filepath.Join(n.Prefix, "2*", "logs", n.Name+"-function_*.log"))
		for _, path := range logs {
			text, _ := os.ReadFile(path)
			events = append(events, loggedEvents(n.Name, text)...)
		}
	}
	slices.SortFunc(events, func(a, b event) int { return cmp.Compare(a.began, b.began) })
	return events
}

func loggedEvents(node string, log []byte) (events []event) {
	for line := range bytes.Lines(log) {
		var entry struct {
			Message, Node, To string
			Time              time.Time
			Silent            float64 // only in the leader's entry
		}
		relevant := bytes.Contains(line, []byte(" lost")) || bytes.Contains(line, []byte(" offered"))
		if !relevant || json.Unmarshal(line, &entry) != nil {
			continue
		}
		at := instant(entry.Time.UnixMilli()) / 1000
		switch {
		case entry.Message == "a node is lost" && entry.Silent > 0:
			events = append(events, event{"logged: declared dead", entry.Node, dies, at - 1, at})
		case entry.Message == "large values are offered to another node":
			events = append(events, event{overflowName + entry.To, node, overflows, at - 1, at})
		case entry.Message == "this node has lost its place in the cluster": // It stops the workers of other nodes.
			events = append(events, event{"logged: cut off", node, crashes, at - 1, at})
		}
	}
	return events
}
