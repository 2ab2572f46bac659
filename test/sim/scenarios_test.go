package sim

// Sequences of faults that the seeded runs produce too rarely.

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"yr/pkg/yr"
	"yr/sdk/go/datasystem"
	sdk "yr/sdk/go/yr"
)

func scenario(t *testing.T, masters, agents int, run func(t *testing.T, l *load)) {
	simulate(t, "go test ./test/sim -run "+t.Name(), func(t *testing.T) {
		s := startCluster(t, 1, masters, agents)
		s.awaitHealthy()
		run(t, &load{simulation: s})
	})
}

func setKey(ctx context.Context, n *node, key string, size int, mode yr.WriteMode) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	return n.inProgram(ctx, func(ctx context.Context, c *sdk.Client) error {
		return c.Data().Set(ctx, key, make([]byte, size), datasystem.Mode(mode))
	})
}

func getKey(ctx context.Context, n *node, key string) error {
	return n.inProgram(ctx, func(ctx context.Context, c *sdk.Client) error {
		_, err := c.Data().Get(ctx, key)
		return err
	})
}

// rollBackWrites has the homes bind keys whose writer cannot save them. Readers then have the writes rolled back.
func rollBackWrites(ctx context.Context, l *load, writer *node, cut func() (heal func()), afterRollback func()) {
	reader := l.all()[0]
	check(setKey(ctx, writer, "first", 1, yr.MemoryOnly))
	heal := cut()
	var writes sync.WaitGroup
	answers, name := make([]error, 30), func(i int) string { return fmt.Sprint("durable-", i) }
	for i := range answers {
		writes.Go(func() { answers[i] = setKey(ctx, writer, name(i), 8<<10, yr.WriteThrough) })
	}
	time.Sleep(12 * time.Second)
	for i := range answers {
		_ = getKey(ctx, reader, name(i))
	}
	afterRollback()
	heal()
	writes.Wait()
	l.awaitHealthy()
	for i, answer := range answers {
		if err := getKey(ctx, reader, name(i)); answer == nil && err != nil {
			l.violationf("the write of %s was acknowledged: %v", name(i), err)
		}
	}
}

func TestAWriteThroughThatWasRolledBackIsNotAcknowledged(t *testing.T) {
	scenario(t, 1, 2, func(t *testing.T, l *load) {
		writer := l.all()[2]
		rollBackWrites(t.Context(), l, writer, func() func() { return partition(false, true)(l, writer, nil) }, func() {})
	})
}

func TestAWriteThroughThatAnEarlierHomeRolledBackIsNotAcknowledged(t *testing.T) {
	scenario(t, 1, 2, func(t *testing.T, l *load) {
		master, home, writer := l.all()[0], l.all()[1], l.all()[2]
		cut := func() func() {
			return l.net.drop([][2]*machine{{writer.machine, master.machine}, {master.machine, writer.machine}})
		}
		rollBackWrites(t.Context(), l, writer, cut, func() {
			home.crashDaemon()
			home.awaitOpen()
		})
	})
}

func TestValuesThatWereReplacedWhileTheirNodeWasCutOffAreFreed(t *testing.T) {
	scenario(t, 1, 2, func(t *testing.T, l *load) {
		write := func(n *node) {
			for i := range 10 {
				check(setKey(t.Context(), n, fmt.Sprint("large-", i), 8<<10, yr.MemoryOnly))
			}
		}
		keeper := l.all()[2]
		write(keeper)
		heal := partition(true, true)(l, keeper, nil)
		time.Sleep(10 * time.Second)
		write(l.all()[0])
		heal()
		l.awaitHealthy()
		drainAndStop(l, keeper, nil)()
	})
}

func TestAMasterComesBackFromAFullDiskAfterBothOthersWereReplaced(t *testing.T) {
	scenario(t, 3, 0, func(_ *testing.T, l *load) {
		first := l.masters()
		for _, n := range first[:2] {
			replaceMaster(l, n, nil)()
			l.awaitHealthy()
		}
		freeSpace := fillDisk(l, first[2], nil)
		first[2].crashDaemon()
		time.Sleep(7 * time.Second)
		freeSpace()
		l.awaitHealthy()
	})
}

func TestANodeThatJoinsBeforeADeathIsNoticedCostsNoKey(t *testing.T) {
	simulate(t, "go test ./test/sim -run "+t.Name(), func(t *testing.T) {
		s := startCluster(t, 1, 1, 2)
		master, names := s.all()[0], make([]string, 300)
		s.awaitHealthy()
		check(master.inProgram(t.Context(), func(ctx context.Context, c *sdk.Client) (err error) {
			for i := 0; i < len(names) && err == nil; i++ {
				names[i] = fmt.Sprint("small-", i)
				err = c.Data().Set(ctx, names[i], []byte("x"))
			}
			return err
		}))
		s.all()[2].powerOff()
		s.addNode(false).awaitOpen()
		time.Sleep(10 * time.Second)
		check(master.inProgram(t.Context(), func(ctx context.Context, c *sdk.Client) error {
			exist, err := c.Data().Exist(ctx, names...)
			if at := slices.Index(exist, false); at >= 0 {
				s.violationf("key %s is lost", names[at])
			}
			return err
		}))
	})
}

func TestAnOverwriteWhoseHomeDiesLeavesTheOldOrTheNewValue(t *testing.T) {
	scenario(t, 1, 2, func(t *testing.T, l *load) {
		replica, home, keeper := l.all()[0], l.all()[1], l.all()[2]
		name := func(i int) string { return fmt.Sprint("large-", i) }
		for i := range 30 {
			check(setKey(t.Context(), keeper, name(i), 8<<10, yr.MemoryOnly))
		}
		check(setKey(t.Context(), home, "first", 1, yr.MemoryOnly))
		l.net.drop([][2]*machine{{home.machine, replica.machine}})
		var writes sync.WaitGroup
		for i := range 30 {
			writes.Go(func() { _ = setKey(t.Context(), home, name(i), 64, yr.MemoryOnly) })
		}
		time.Sleep(100 * time.Millisecond)
		home.powerOff()
		writes.Wait()
		time.Sleep(10 * time.Second)
		for i := range 30 {
			if err := getKey(t.Context(), keeper, name(i)); err != nil {
				l.violationf("key %s: %v", name(i), err)
			}
		}
	})
}

var keyChanges = map[string]func(ctx context.Context, c *sdk.Client, key string) error{
	"delete": func(ctx context.Context, c *sdk.Client, key string) error { return c.Data().Delete(ctx, key) },
	"expire": func(ctx context.Context, c *sdk.Client, key string) error {
		return c.Data().Expire(ctx, time.Second, key)
	},
	"set": func(ctx context.Context, c *sdk.Client, key string) error {
		return c.Data().Set(ctx, key, []byte("late"))
	},
}

// A paused daemon reads a request after its caller has timed out, and cannot tell its age from the request.
func TestAChangeThatTimedOutInAPausedDaemonIsNotApplied(t *testing.T) {
	for name, change := range keyChanges {
		for _, length := range []time.Duration{2 * time.Second, 8 * time.Second} { // the second ends its membership
			t.Run(fmt.Sprint(name, " for ", length), func(t *testing.T) {
				scenario(t, 1, 2, func(t *testing.T, l *load) {
					paused := l.all()[1]
					check(setKey(t.Context(), paused, "first", 1, yr.MemoryOnly))
					writeLargeValues(t.Context(), l.founder)
					resume, end := pause(l, paused, nil), time.After(length)
					ctx, cancel := context.WithTimeout(t.Context(), length-time.Second)
					defer cancel()
					eachKey(func(key string) {
						run := func(ctx context.Context, c *sdk.Client) error { return change(ctx, c, key) }
						if paused.inProgram(ctx, run) == nil {
							l.violationf("a paused node has changed %s", key)
						}
					})()
					<-end
					resume()
					l.awaitHealthy()
					time.Sleep(5 * time.Second)
					readLargeValues(t.Context(), l.founder)
				})
			})
		}
	}
}

// The daemon reads the request in time, but counts its timeout from then, and can send it only after the caller's.
func TestAChangeThatWasReadLateIsNotSentAfterItsCallersTimeout(t *testing.T) {
	for name, change := range keyChanges {
		t.Run(name, func(t *testing.T) {
			scenario(t, 1, 2, func(t *testing.T, l *load) {
				away := l.all()[1]
				check(setKey(t.Context(), away, "first", 1, yr.MemoryOnly))
				heal := partition(true, true)(l, away, nil)
				time.Sleep(6 * time.Second)
				time.AfterFunc(19*time.Second, pause(l, away, nil))
				ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
				defer cancel()
				eachKey(func(key string) {
					run := func(ctx context.Context, c *sdk.Client) error { return change(ctx, c, key) }
					if away.inProgram(ctx, run) == nil {
						l.violationf("a node that is cut off has changed %s", key)
					}
				})()
				writeLargeValues(t.Context(), l.founder)
				heal()
				l.awaitHealthy()
				time.Sleep(5 * time.Second)
				readLargeValues(t.Context(), l.founder)
			})
		})
	}
}

// A node that is cut off accepts changes whose callers then time out. It must not apply them when it returns.
func TestAChangeThatTimedOutDoesNotReplaceALaterWrite(t *testing.T) {
	for name, change := range keyChanges {
		t.Run(name, func(t *testing.T) {
			scenario(t, 1, 2, func(t *testing.T, l *load) {
				away := l.all()[1]
				check(setKey(t.Context(), away, "first", 1, yr.MemoryOnly))
				var links [][2]*machine
				for _, n := range l.others(away) {
					links = append(links, [2]*machine{away.machine, n.machine}, [2]*machine{n.machine, away.machine})
				}
				heal := l.net.drop(links)
				time.Sleep(6 * time.Second)
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				defer cancel()
				eachKey(func(key string) {
					if away.inProgram(ctx, func(ctx context.Context, c *sdk.Client) error { return change(ctx, c, key) }) == nil {
						l.violationf("a node that is cut off has changed %s", key)
					}
				})()
				writeLargeValues(t.Context(), l.founder)
				heal()
				l.awaitHealthy()
				time.Sleep(5 * time.Second)
				readLargeValues(t.Context(), l.founder)
			})
		})
	}
}

// A worker can give up in the last millisecond of its daemon's absence, so the checks must know when that ended.
func TestADaemonCountsAsEndedUntilItIsOpen(t *testing.T) {
	scenario(t, 1, 1, func(_ *testing.T, l *load) {
		n := l.all()[1]
		n.crashDaemon()
		var lastDown time.Time
		for ; !n.current().run.open.Load(); time.Sleep(100 * time.Microsecond) {
			lastDown = time.Now()
		}
		time.Sleep(time.Millisecond)
		if !n.daemonEndedSince(lastDown) || n.daemonEndedSince(time.Now()) {
			l.violationf("the history does not show that the daemon was down until %v", lastDown)
		}
	})
}
