package sim

// Keys whose home fails in a way that lets it go on for a moment.

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"yr/pkg/yr"
	sdk "yr/sdk/go/yr"
)

const failoverKeys = 40 // enough that some are at home on each node

// eachKey calls f for all keys at the same time.
func eachKey(f func(key string)) (wait func()) {
	var calls sync.WaitGroup
	for i := range failoverKeys {
		calls.Go(func() { f(fmt.Sprint("key-", i)) })
	}
	return calls.Wait
}

// A home that receives nothing takes its replicas for unreachable. It must not make the leader give them up.
func TestAHomeThatReceivesNothingKeepsItsReplicas(t *testing.T) {
	scenario(t, 1, 2, func(t *testing.T, l *load) {
		home := l.all()[2]
		set := func(key string) error { return setKey(t.Context(), home, key, 8, yr.MemoryOnly) }
		for round := range 10 { // at different points between two heartbeats
			time.Sleep(3*time.Second + time.Duration(round)*100*time.Millisecond)
			eachKey(func(key string) { check(set(key)) })()
			heal := partition(false, true)(l, home, nil)
			wait := eachKey(func(key string) { _ = set(key) })
			time.Sleep(10 * time.Second)
			eachKey(func(key string) { check(getKey(t.Context(), l.founder, key)) })()
			heal()
			wait()
			l.awaitHealthy()
		}
	})
}

// A home applies writes that never reach its replicas, is declared dead, and is the home again when the writer retries.
func TestARetriedWriteIsAppliedByAHomeThatHasLostIt(t *testing.T) {
	scenario(t, 1, 3, func(t *testing.T, l *load) {
		writer, home := l.all()[1], l.all()[2]
		time.Sleep(3 * time.Second)
		eachKey(func(key string) { check(setKey(t.Context(), writer, key, 1, yr.MemoryOnly)) })()
		healHome := partition(true, false)(l, home, nil)
		wait := eachKey(func(key string) {
			if setKey(t.Context(), writer, key, 2, yr.MemoryOnly) == nil && valueSize(t.Context(), writer, key) == 1 {
				l.violationf("key %s has its old value after an acknowledged write", key)
			}
		})
		time.Sleep(100 * time.Millisecond)
		healWriter := partition(true, true)(l, writer, nil)
		time.Sleep(6 * time.Second)
		healHome()
		time.Sleep(6 * time.Second)
		healWriter()
		wait()
	})
}

// The node with the old values does not hear that they were replaced, and then it is the only one left.
func TestAnOverwrittenValueDoesNotReturnAfterTwoNodesAreLost(t *testing.T) {
	scenario(t, 1, 2, func(t *testing.T, l *load) {
		const oldSize = 8 << 10
		holder, others := l.founder, l.others(l.founder)
		time.Sleep(3 * time.Second)
		eachKey(func(key string) { check(setKey(t.Context(), holder, key, oldSize, yr.MemoryOnly)) })()
		check(getKey(t.Context(), others[0], "key-0"))
		heal := partition(true, true)(l, holder, nil)
		brief, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		var replaced sync.Map
		eachKey(func(key string) { replaced.Store(key, setKey(brief, others[0], key, 8, yr.MemoryOnly) == nil) })()
		for _, n := range others {
			n.powerOff()
		}
		time.Sleep(10 * time.Second)
		heal()
		eachKey(func(key string) {
			if acknowledged, _ := replaced.Load(key); acknowledged.(bool) && valueSize(t.Context(), holder, key) == oldSize {
				l.violationf("key %s has its old value again", key)
			}
		})()
	})
}

// valueSize returns 0 for a key that cannot be read.
func valueSize(ctx context.Context, n *node, key string) (size int) {
	_ = n.inProgram(ctx, func(ctx context.Context, c *sdk.Client) error {
		value, err := c.Data().Get(ctx, key)
		size = len(value)
		return err
	})
	return size
}

// One node is disturbed while keys are overwritten, and another loses power.
func TestKeysSurviveADisturbanceAndADeath(t *testing.T) {
	cut := func(l *load, n *node, _ *random) func() {
		return l.net.drop([][2]*machine{{l.all()[2].machine, n.machine}})
	}
	for name, row := range map[string]struct {
		disturb    func(*load, *node, *random) (repair func())
		begin, end time.Duration // of the disturbance
		death      time.Duration
		restart    bool // the dead node is back before the leader misses it
	}{
		"short_pause":       {disturb: pause, end: 3 * time.Second, death: 3 * time.Second},
		"long_pause":        {disturb: pause, end: 6 * time.Second, death: 3500 * time.Millisecond},
		"cut_link":          {disturb: cut, end: 12 * time.Second, death: 12 * time.Second},
		"crash":             {disturb: crashDaemon, begin: time.Second},
		"crash_and_restart": {disturb: crashDaemon, begin: time.Second, restart: true},
	} {
		t.Run(name, func(t *testing.T) {
			scenario(t, 1, 2, func(t *testing.T, l *load) {
				disturbed, dead := l.all()[1], l.all()[2]
				time.Sleep(3 * time.Second)
				eachKey(func(key string) {
					check(setKey(t.Context(), l.founder, key, 1, yr.MemoryOnly))
					check(setKey(t.Context(), l.founder, "old-"+key, 1, yr.MemoryOnly))
				})()
				time.AfterFunc(row.death, dead.powerOff)
				if row.restart {
					time.AfterFunc(row.death+2*time.Second, dead.restart)
				}
				time.Sleep(row.begin)
				if repair := row.disturb(l, disturbed, nil); repair != nil {
					time.AfterFunc(row.end-row.begin, repair)
				}
				eachKey(func(key string) {
					err := setKey(t.Context(), l.founder, key, 2, yr.MemoryOnly)
					time.Sleep(row.death + 8*time.Second)
					if size := valueSize(t.Context(), l.founder, key); size == 0 || err == nil && size != 2 {
						l.violationf("key %s has %d bytes after a write of 2: %v", key, size, err)
					}
					check(getKey(t.Context(), l.founder, "old-"+key))
				})()
			})
		})
	}
}

// A leader gives the slots of a crashed node to a node that has lost power. The next leader must return them.
func TestKeysSurviveACrashADeathAndAChangeOfLeader(t *testing.T) {
	for name, failLeader := range map[string]func(*node){"crash": (*node).crashDaemon, "power_loss": (*node).powerOff} {
		t.Run(name, func(t *testing.T) {
			scenario(t, 3, 2, func(t *testing.T, l *load) {
				crashed, dead := l.all()[3], l.all()[4]
				l.awaitHealthy()
				time.Sleep(3 * time.Second)
				leader, err := l.leader()
				check(err)
				eachKey(func(key string) { check(setKey(t.Context(), crashed, key, 1, yr.MemoryOnly)) })()
				before := crashed.current().run.Membership().Slots()

				dead.powerOff()
				crashed.crashDaemon()
				time.Sleep(2 * time.Second)
				failLeader(leader)
				time.Sleep(15 * time.Second)

				eachKey(func(key string) {
					slot := yr.SlotOf("", []byte(key))
					home, replica := before.At(before.Home[slot]), before.At(before.Replica[slot])
					if home.ID == crashed.name || replica.ID == crashed.name {
						check(getKey(t.Context(), crashed, key))
					}
				})()
			})
		})
	}
}
