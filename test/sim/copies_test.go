package sim

// Large values whose node fails, and how losses are reported.

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"yr/master/slots"
	"yr/pkg/yr"
	"yr/sdk/go/datasystem"
	sdk "yr/sdk/go/yr"
)

func largeValueOf(key string) []byte { return bytes.Repeat([]byte(key), 14<<10) }

func writeLargeValues(ctx context.Context, n *node) {
	eachKey(func(key string) {
		check(n.inProgram(ctx, func(ctx context.Context, c *sdk.Client) error {
			return c.Data().Set(ctx, key, largeValueOf(key))
		}))
	})()
}

func readLargeValues(ctx context.Context, n *node) {
	eachKey(func(key string) {
		check(n.inProgram(ctx, func(ctx context.Context, c *sdk.Client) error {
			if value, err := c.Data().Get(ctx, key); !bytes.Equal(value, largeValueOf(key)) {
				n.cluster.violationf("key %s has %d wrong bytes on %s: %v", key, len(value), n.name, err)
			}
			return nil
		}))
	})()
}

func (n *node) counters(ctx context.Context) (all map[string]uint64, err error) {
	err = n.cluster.outside.request(ctx, n, http.MethodGet, "/yr/v1/counters", nil, &all)
	return all, err
}

// expectLosses checks a node's counter and health for "slots" or "values".
func expectLosses(ctx context.Context, n *node, what string, want uint64) {
	counters, err := n.counters(ctx)
	check(err)
	var health yr.Health
	check(n.cluster.outside.request(ctx, n, http.MethodGet, "/yr/v1/health", nil, &health))
	shown := slices.ContainsFunc(health.Findings, func(f yr.Finding) bool { return strings.Contains(f.Found, what) })
	if got := counters["key_"+what+"_lost_total"]; got != want || shown != (want > 0) {
		n.cluster.violationf("%s counts %d lost %s instead of %d; its health is %v", n.name, got, what, want, health)
	}
}

func powerCycle(n *node) {
	n.powerOff()
	n.restart()
}

func TestACopyOutlivesTheWriter(t *testing.T) {
	for name, fail := range map[string]func(l *load, writer, holder *node){
		"power_loss":    func(_ *load, writer, _ *node) { writer.powerOff() },
		"quick_restart": func(_ *load, writer, _ *node) { powerCycle(writer) },
		"after_a_crash": func(_ *load, writer, _ *node) {
			writer.crashDaemon()
			time.Sleep(5 * time.Second)
			writer.powerOff()
		},
		"holder_crashes_afterwards": func(_ *load, writer, holder *node) {
			writer.powerOff()
			time.Sleep(10 * time.Second)
			holder.crashDaemon()
			time.Sleep(10 * time.Second)
		},
		"paused_holder": func(l *load, writer, holder *node) {
			writer.powerOff()
			time.Sleep(3500 * time.Millisecond)
			time.AfterFunc(3*time.Second, pause(l, holder, nil))
		},
		"unreachable_holder": func(l *load, writer, holder *node) {
			heal := l.net.drop([][2]*machine{{holder.machine, l.all()[3].machine}})
			writer.powerOff()
			eachKey(func(key string) {
				if errors.Is(getKey(l.t.Context(), l.founder, key), datasystem.ErrNotFound) {
					l.violationf("key %s was given up", key)
				}
			})()
			heal()
			time.Sleep(maxRetransmitWait)
		},
		"writer_returns_and_holder_dies": func(l *load, writer, holder *node) {
			time.AfterFunc(10*time.Second, partition(true, true)(l, writer, nil))
			time.Sleep(15 * time.Second)
			powerCycle(holder)
			holder.setDraining(true) // its view has ended with it
		},
		"two_holders_and_two_deaths": func(l *load, writer, holder *node) {
			readLargeValues(l.t.Context(), l.all()[3])
			writer.powerOff()
			time.Sleep(10 * time.Second)
			holder.powerOff()
		},
	} {
		t.Run(name, func(t *testing.T) {
			scenario(t, 1, 3, func(t *testing.T, l *load) {
				writer, holder := l.all()[1], l.all()[2]
				writeLargeValues(t.Context(), writer)
				readLargeValues(t.Context(), holder)
				var view *datasystem.View // one copy has a reader throughout
				check(holder.inProgram(t.Context(), func(ctx context.Context, c *sdk.Client) (err error) {
					view, err = c.Data().View(ctx, "key-0")
					return err
				}))
				defer view.Release()
				time.Sleep(3 * time.Second)
				fail(l, writer, holder)
				readLargeValues(t.Context(), l.founder)
				expectLosses(t.Context(), l.founder, "values", 0)
				if holder.current().usable && !bytes.Equal(view.Bytes(), largeValueOf("key-0")) {
					l.violationf("the bytes of a view have changed")
				}
			})
		})
	}
}

// The holder does not learn that its copies are outdated, and the new values die with the writer.
func TestOutdatedCopiesAreNotServedAndTheLossIsReported(t *testing.T) {
	for name, fail := range map[string]func(*node){"power_loss": (*node).loseForGood, "quick_restart": powerCycle} {
		t.Run(name, func(t *testing.T) {
			scenario(t, 1, 2, func(t *testing.T, l *load) {
				writer, holder := l.all()[1], l.all()[2]
				writeLargeValues(t.Context(), writer)
				for i := range failoverKeys {
					check(holder.inProgram(t.Context(), func(ctx context.Context, c *sdk.Client) error {
						view, err := c.Data().View(ctx, fmt.Sprint("key-", i))
						t.Cleanup(view.Release) // the view keeps the old value alive
						return err
					}))
				}
				eachKey(func(key string) { check(setKey(t.Context(), writer, key, 8<<10, yr.MemoryOnly)) })()
				time.Sleep(3 * time.Second)
				fail(writer)
				time.Sleep(10 * time.Second)
				expectLosses(t.Context(), l.founder, "values", failoverKeys)
				eachKey(func(key string) {
					if err := getKey(t.Context(), holder, key); !errors.Is(err, datasystem.ErrNotFound) {
						l.violationf("reading the lost key %s: %v", key, err)
					}
				})()
				expectLosses(t.Context(), holder, "values", failoverKeys)
				expectLosses(t.Context(), holder, "slots", 0)
			})
		})
	}
}

func TestValuesReturnWithANodeThatWasPaused(t *testing.T) {
	scenario(t, 1, 1, func(t *testing.T, l *load) {
		writeLargeValues(t.Context(), l.all()[1])
		resume := pause(l, l.all()[1], nil)
		time.Sleep(10 * time.Second)
		resume()
		l.awaitHealthy()
		readLargeValues(t.Context(), l.founder)
	})
}

// A paused node delays the search that the readers cause, and the writer joins again meanwhile.
func TestValuesAreKeptIfTheirNodeReturnsDuringTheSearchForCopies(t *testing.T) {
	scenario(t, 1, 3, func(t *testing.T, l *load) {
		writer, slow := l.all()[1], l.all()[2]
		writeLargeValues(t.Context(), writer)
		time.Sleep(3 * time.Second)
		time.AfterFunc(6*time.Second, pause(l, writer, nil))
		time.Sleep(4 * time.Second)
		time.AfterFunc(3*time.Second, pause(l, slow, nil))
		readLargeValues(t.Context(), l.founder)
	})
}

// The writer's next daemon repeats the writes, and looks for values that no key is bound to. The home restarts too, and
// may answer those lookups before the writes. Readers borrow values from the writer while it recovers.
func TestWritesSurviveOverlappingCrashesOfWriterAndHome(t *testing.T) {
	scenario(t, 3, 2, func(t *testing.T, l *load) {
		home, writer := l.masters()[1], l.masters()[2]
		keys := &keyLoad{simulation: l.simulation}
		for i := range 200 {
			keys.keys = append(keys.keys, &key{name: fmt.Sprint("key-", i), mode: yr.MemoryOnly, size: 8 << 10})
			check(keys.writeOn(t.Context(), writer, keys.keys[i]))
			check(keys.readOn(t.Context(), l.founder, keys.keys[i]))
		}
		var requests sync.WaitGroup
		for _, k := range keys.keys {
			requests.Go(func() {
				time.Sleep(l.random.between(0, 2*time.Millisecond))
				_ = keys.writeOn(t.Context(), writer, k)
			})
			requests.Go(func() {
				time.Sleep(l.random.between(0, time.Second))
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				if err := keys.readOn(ctx, l.founder, k); ctx.Err() != nil {
					l.violationf("the read of %s hangs: %v", k.name, err)
				}
			})
		}
		time.Sleep(2 * time.Millisecond)
		writer.crashDaemon()
		time.Sleep(975 * time.Millisecond)
		home.crashDaemon()
		requests.Wait()
		l.awaitHealthy()
		keys.verify()
	})
}

func TestLostSlotsAreReported(t *testing.T) {
	for name, fail := range map[string]func(*node){"power_loss": (*node).loseForGood, "quick_restart": powerCycle} {
		t.Run(name, func(t *testing.T) {
			scenario(t, 1, 2, func(t *testing.T, l *load) {
				time.Sleep(3 * time.Second)
				kept := slots.Count(l.founder.current().run.Membership().Slots(), l.founder.name)
				l.all()[1].powerOff()
				fail(l.all()[2])
				l.giveUp(l.all()[1])
				time.Sleep(10 * time.Second)
				expectLosses(t.Context(), l.founder, "slots", uint64(yr.Slots-kept)) //nolint:gosec // positive
			})
		})
	}
}

// Two nodes have copies when the writer fails. One of them takes each value over, and may die soon afterwards.
func TestASecondCopyOutlivesTheNodeThatTookTheValueOver(t *testing.T) {
	for name, fail := range map[string]func(l *load, writer, holder, other *node){
		"soon_after_a_restart": func(_ *load, writer, holder, _ *node) {
			powerCycle(writer)
			time.Sleep(270 * time.Millisecond)
			holder.powerOff()
		},
		"both_holders_survive": func(l *load, writer, holder, other *node) {
			writer.powerOff()
			time.Sleep(10 * time.Second)
			for _, n := range []*node{holder, other} {
				counters, err := n.counters(l.t.Context())
				check(err)
				if objects, fetched := counters["objects"], counters["fetched_bytes_total"]; objects != 100 || fetched != 100*8<<10 {
					l.violationf("%s has %d objects, and has fetched %d bytes; it should fetch each value once", n.name, objects, fetched)
				}
			}
		},
		"copies_have_readers": func(l *load, writer, holder, other *node) {
			for i := range 100 {
				check(other.inProgram(l.t.Context(), func(ctx context.Context, c *sdk.Client) error {
					view, err := c.Data().View(ctx, fmt.Sprint("key-", i))
					time.AfterFunc(12*time.Second, view.Release)
					return err
				}))
			}
			writer.powerOff()
			time.Sleep(10 * time.Second)
			holder.powerOff()
		},
		"holders_cannot_reach_each_other": func(l *load, writer, holder, other *node) {
			l.net.drop([][2]*machine{{holder.machine, other.machine}, {other.machine, holder.machine}})
			writer.powerOff()
			time.Sleep(15 * time.Second)
			holder.powerOff()
		},
	} {
		t.Run(name, func(t *testing.T) {
			scenario(t, 1, 4, func(t *testing.T, l *load) {
				writer, holder, other := l.all()[1], l.all()[2], l.all()[3]
				keys := &keyLoad{simulation: l.simulation}
				for i := range 100 {
					k := &key{name: fmt.Sprint("key-", i), mode: yr.MemoryOnly, size: 8 << 10}
					keys.keys = append(keys.keys, k)
					check(keys.writeOn(t.Context(), writer, k))
					check(errors.Join(keys.readOn(t.Context(), holder, k), keys.readOn(t.Context(), other, k)))
				}
				time.Sleep(3 * time.Second)
				fail(l, writer, holder, other)
				time.Sleep(10 * time.Second)
				for _, n := range l.all() {
					if n.current().parent.ended() {
						l.giveUp(n)
					}
				}
				keys.verify()

				for _, k := range keys.keys {
					check(other.inProgram(t.Context(), func(ctx context.Context, c *sdk.Client) error { return c.Data().Delete(ctx, k.name) }))
				}
				time.Sleep(10 * time.Second)
				counters, err := other.counters(t.Context())
				check(err)
				if counters["objects"] > 0 || counters["loans"] > 0 {
					l.violationf("%d objects and %d references outlast their keys", counters["objects"], counters["loans"])
				}
			})
		})
	}
}

// The holder takes the values over and is then cut off. A reader's copy replaces it while the writer's node, which has
// restarted, is still recorded as the second holder. That reader dies too, so only the holder has the values.
func TestAValueOutlivesTwoTakeovers(t *testing.T) {
	for _, restartAfter := range []time.Duration{time.Second, 4 * time.Second} {
		t.Run(restartAfter.String(), func(t *testing.T) {
			scenario(t, 1, 4, func(t *testing.T, l *load) {
				writer, holder, reader := l.all()[1], l.all()[2], l.all()[3]
				writeLargeValues(t.Context(), writer)
				readLargeValues(t.Context(), holder)
				time.Sleep(3 * time.Second)
				writer.powerOff()
				time.Sleep(15 * time.Second)
				readLargeValues(t.Context(), reader)

				heal := partition(true, true)(l, holder, nil)
				time.Sleep(restartAfter)
				writer.restart()
				time.Sleep(30 * time.Second)
				reader.powerOff()
				heal()
				time.Sleep(maxRetransmitWait)
				l.giveUp(reader)
				readLargeValues(t.Context(), l.founder)
			})
		})
	}
}

// Buffers lease most of the holder's memory and fill little of it, before the writer's failure is noticed.
func TestMostlyEmptySlabsDoNotDisplaceTheLastCopy(t *testing.T) {
	scenario(t, 1, 2, func(t *testing.T, l *load) {
		ctx, writer, holder := t.Context(), l.all()[1], l.all()[2]
		writeLargeValues(ctx, writer)
		readLargeValues(ctx, holder)
		time.Sleep(3 * time.Second)

		writer.powerOff()
		l.quickWork.Store(true)
		results := &objectLoad{simulation: l.simulation}
		for number := range keptObjects {
			check(results.create(ctx, number, l.founder, holder))
		}
		check(holder.withKeys(func(ctx context.Context, d *datasystem.Client) error {
			for size := 32 << 20; ; size = 1 << 20 {
				buffer, err := d.Create(ctx, "unwritten", size)
				if err != nil {
					return fmt.Errorf("the holder has spilled no result: %w", err)
				}
				defer buffer.Discard()
				time.Sleep(50 * time.Millisecond)
				if counters, err := holder.counters(ctx); counters["spilled_bytes_total"] > 0 || err != nil {
					return err
				}
			}
		}))
		writer.restart()
		readLargeValues(ctx, l.founder)
	})
}
