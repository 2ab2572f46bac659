package sim

// Large values with a second holder, and reads of values whose holders are unreachable.

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"yr/pkg/yr"
	"yr/sdk/go/datasystem"
	sdk "yr/sdk/go/yr"
)

func (n *node) withKeys(f func(context.Context, *datasystem.Client) error) error {
	return n.inProgram(n.cluster.t.Context(), func(ctx context.Context, c *sdk.Client) error { return f(ctx, c.Data()) })
}

func (n *node) setOnTwo(key string, value []byte, options ...datasystem.SetOption) error {
	return n.withKeys(func(ctx context.Context, c *datasystem.Client) error {
		return c.Set(ctx, key, value, append([]datasystem.SetOption{datasystem.SecondHolder()}, options...)...)
	})
}

func writeOnTwo(n *node, options ...datasystem.SetOption) {
	eachKey(func(key string) { check(n.setOnTwo(key, largeValueOf(key), options...)) })()
}

// destroyHolder switches a node off and gives it up.
func (l *load) destroyHolder(n *node) {
	n.powerOff()
	l.operate(func() *node { return l.founder }, http.MethodPost, "/yr/v1/nodes/"+string(n.name)+"/give-up")
	l.forget(n)
}

// awaitTotal waits until a counter has that sum over all nodes.
func (l *load) awaitTotal(counter string, want uint64) {
	l.eventually(fmt.Sprint(counter, " is ", want), time.Minute, func() error {
		total := uint64(0)
		for _, n := range l.all() {
			counters, err := n.counters(l.t.Context())
			if err != nil {
				return err
			}
			total += counters[counter]
		}
		if total != want {
			return fmt.Errorf("it is %d", total)
		}
		return nil
	})
}

// awaitTwoHolders waits until each value is recorded on two nodes, and no other copy exists. It reads no value.
func (l *load) awaitTwoHolders() {
	l.awaitTotal("objects", 2*failoverKeys)
	l.awaitHealthy()
	for i := range failoverKeys {
		l.eventually("the value has two holders", time.Minute, func() error {
			return l.founder.withKeys(func(ctx context.Context, c *datasystem.Client) error {
				stats, err := c.Stat(ctx, fmt.Sprint("key-", i))
				if err == nil && (stats[0].SecondHolder == "" || stats[0].SecondHolder == stats[0].Keeper) {
					err = fmt.Errorf("%+v", stats[0])
				}
				return err
			})
		})
	}
}

func (l *load) expectKeyError(err error, code yr.Code, text string) {
	if yr.CodeOf(err) != code || !strings.Contains(err.Error(), text) {
		l.violationf("want error %d with %q, got %v", code, text, err)
	}
}

// Nobody reads the values before the end, so only the recorded copies can save them.
func TestSecondHolderSurvives(t *testing.T) {
	for name, fail := range map[string]func(l *load, writer, other *node){
		"an_unreachable_writer": func(_ *load, writer, _ *node) { writer.powerOff() },
		"deaths_in_turn": func(l *load, writer, other *node) {
			for _, n := range []*node{other, writer} {
				l.destroyHolder(n)
				l.awaitTwoHolders()
			}
			l.destroyHolder(l.all()[1])
			l.awaitTotal("key_values_awaiting_holder", failoverKeys)
			l.addNode(false)
			l.awaitTwoHolders()
			l.awaitTotal("key_values_awaiting_holder", 0)
		},
		"restarts_with_empty_memory": func(l *load, writer, other *node) {
			for _, n := range []*node{other, writer, other} {
				powerCycle(n)
				l.awaitTwoHolders()
			}
		},
		"crashes_of_both_daemons": func(l *load, writer, other *node) {
			other.crashDaemon()
			writer.crashDaemon()
			l.awaitTwoHolders()
			other.crashDaemon()
			l.awaitHealthy()
			l.destroyHolder(writer)
		},
		"an_outage_and_then_a_death": func(l *load, writer, other *node) {
			resume := pause(l, writer, nil)
			time.Sleep(10 * time.Second)
			resume()
			l.awaitTwoHolders()
			l.destroyHolder(other)
		},
		"drains_down_to_one_node": func(l *load, _, _ *node) {
			for _, n := range l.others(l.founder) {
				l.awaitTwoHolders()
				l.drain(n)
				n.stop()
				l.forget(n)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			scenario(t, 1, 3, func(t *testing.T, l *load) {
				writeOnTwo(l.all()[1])
				fail(l, l.all()[1], l.all()[2])
				readLargeValues(t.Context(), l.founder)
				l.expectNoLostValues()
			})
		})
	}
}

func (l *load) expectNoLostValues() {
	if counters, err := l.founder.counters(l.t.Context()); err != nil || counters["key_values_lost_total"] > 0 {
		l.violationf("%d values count as lost: %v", counters["key_values_lost_total"], err)
	}
}

// Copies become outdated while nodes join and crash, and the writer dies in the middle of an overwrite.
func TestSecondHolderKeepsTheLastAcknowledgedWrite(t *testing.T) {
	scenario(t, 1, 2, func(t *testing.T, l *load) {
		writer, other := l.all()[1], l.all()[2]
		value := func(key string, round int) []byte { return bytes.Repeat(fmt.Appendf(nil, "%s:%d;", key, round), 1000) }
		var acknowledged sync.Map
		faults := []func(){func() { l.addNode(false) }, other.crashDaemon, writer.crashDaemon, func() { powerCycle(other) }}
		for round, fault := range append(faults, func() { l.destroyHolder(writer) }) {
			heal := l.net.drop([][2]*machine{{writer.machine, l.founder.machine}}) // delays some copies and some bindings
			wait := eachKey(func(key string) {
				if err := writer.setOnTwo(key, value(key, round)); err == nil {
					acknowledged.Store(key, round)
				} else if round == 0 {
					l.violationf("a join has failed a write: %v", err)
				}
			})
			time.Sleep(5 * time.Millisecond)
			time.AfterFunc(time.Second, heal)
			fault()
			wait()
			l.awaitTwoHolders()
		}
		eachKey(func(key string) {
			check(l.founder.withKeys(func(ctx context.Context, c *datasystem.Client) error {
				got, err := c.Get(ctx, key)
				last, _ := acknowledged.Load(key)
				for round, _ := last.(int); round <= len(faults); round++ {
					if bytes.Equal(got, value(key, round)) {
						return nil
					}
				}
				return errors.Join(err, fmt.Errorf("%s is %.20q, although round %d was acknowledged", key, got, last))
			}))
		})()
	})
}

func TestSecondHolderFreesItsCopy(t *testing.T) {
	scenario(t, 1, 2, func(t *testing.T, l *load) {
		writer := l.all()[1]
		deleteAll := func() {
			eachKey(func(key string) {
				check(writer.withKeys(func(ctx context.Context, c *datasystem.Client) error { return c.Delete(ctx, key) }))
			})()
		}
		writeOnTwo(writer)
		writeOnTwo(l.founder)
		l.expectKeyError(writer.setOnTwo("key-0", largeValueOf("other"), datasystem.IfAbsent()), yr.KeyExists, "exists")
		l.awaitTwoHolders()
		writeLargeValues(t.Context(), writer)
		l.awaitTotal("objects", failoverKeys)
		writeOnTwo(writer, datasystem.TTL(time.Second))
		l.awaitTotal("objects", 0)
		writeOnTwo(writer, datasystem.Mode(yr.WriteBack))
		deleteAll()
		l.awaitTotal("objects", 0)

		writeOnTwo(writer)
		resume := pause(l, l.all()[2], nil)
		time.Sleep(8 * time.Second)
		deleteAll()
		resume()
		l.awaitTotal("objects", 0)
	})
}

func TestSecondHolderIsRequired(t *testing.T) {
	scenario(t, 1, 1, func(t *testing.T, l *load) {
		writeLargeValues(t.Context(), l.founder)
		resume := pause(l, l.all()[1], nil)
		l.expectKeyError(l.founder.setOnTwo("key-1", largeValueOf("other")), yr.Unavailable, "nothing was changed")
		resume()
		l.awaitHealthy()
		l.awaitTotal("objects", failoverKeys)
		l.destroyHolder(l.all()[1])
		l.eventually("the node knows that it is alone", time.Minute, func() error {
			if err := l.founder.setOnTwo("key-0", largeValueOf("other")); yr.CodeOf(err) != yr.ResourceNotEnough {
				return errors.Join(errors.New("the write has another outcome"), err)
			}
			return nil
		})
		check(l.founder.setOnTwo("small", make([]byte, 4096)))
		readLargeValues(t.Context(), l.founder)
	})
}

// The first reads are already waiting when the holder is declared unreachable.
func TestAnUnreachableHolderMakesReadsFailAndLosesNothing(t *testing.T) {
	scenario(t, 1, 2, func(t *testing.T, l *load) {
		writeLargeValues(t.Context(), l.all()[1])
		resume := pause(l, l.all()[1], nil)
		for _, limit := range []time.Duration{8 * time.Second, 100 * time.Millisecond} {
			ctx, cancel := context.WithTimeout(t.Context(), limit)
			eachKey(func(key string) { l.expectKeyError(getKey(ctx, l.founder, key), yr.Unavailable, "yr give-up") })()
			cancel()
		}
		check(l.founder.withKeys(func(ctx context.Context, c *datasystem.Client) error {
			_, err := c.Exist(ctx, "absent", "key-0")
			l.expectKeyError(err, yr.Unavailable, "yr give-up")
			pairs := []datasystem.Pair{{Key: "new", Value: []byte("v")}, {Key: "key-0", Value: []byte("v")}}
			l.expectKeyError(c.SetMany(ctx, pairs, datasystem.IfAbsent()), yr.Unavailable, "yr give-up")
			return nil
		}))
		resume()
		l.awaitHealthy()
		readLargeValues(t.Context(), l.founder)
		l.expectNoLostValues()
	})
}

func (l *load) awaitFinding(n *node, text string) {
	l.eventually(fmt.Sprintf("the health of %s says %q", n.name, text), time.Minute, func() error {
		var health yr.Health
		err := l.outside.request(l.t.Context(), n, http.MethodGet, "/yr/v1/health", nil, &health)
		if found := fmt.Sprint(health.Findings); err == nil && !strings.Contains(found, text) {
			return errors.New(found)
		}
		return err
	})
}

func TestHealthShowsOutages(t *testing.T) {
	scenario(t, 3, 2, func(_ *testing.T, l *load) {
		observer := l.all()[4]
		l.all()[2].powerOff()
		l.all()[3].powerOff()
		time.Sleep(30 * time.Second)
		for _, text := range []string{"master m3 at", "node a4 at", "yr give-up a4", "key slots are offline"} {
			l.awaitFinding(observer, text)
		}
		l.all()[0].powerOff()
		l.all()[1].powerOff()
		l.awaitFinding(observer, "the masters may be down")
	})
}
