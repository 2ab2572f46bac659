package sim

// Keys with the promise REPLICATED: their second copies, and what calls say when both are lost.

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"yr/pkg/yr"
	"yr/sdk/go/datasystem"
)

func (n *node) onEachKey(f func(ctx context.Context, d *datasystem.Client, key string)) {
	eachKey(func(key string) {
		check(n.withKeys(func(ctx context.Context, d *datasystem.Client) error {
			f(ctx, d, key)
			return nil
		}))
	})()
}

func writeReplicatedValues(n *node) {
	n.onEachKey(func(ctx context.Context, d *datasystem.Client, key string) {
		check(d.Set(ctx, key, largeValueOf(key), datasystem.Mode(yr.Replicated)))
	})
}

func (l *load) acceptLoss() {
	_, err := l.founder.current().run.Membership().ChangeKeyGroups(l.t.Context(), yr.KeyGroupChange{AcceptLoss: true})
	check(err)
	time.Sleep(time.Second) // until all nodes have the map
}

// expectReportedLoss checks that each value is right or lost for all calls, and is missing once the loss is accepted.
func (l *load) expectReportedLoss() {
	lost := make(chan string, failoverKeys)
	l.founder.onEachKey(func(ctx context.Context, d *datasystem.Client, key string) {
		value, getErr := d.Get(ctx, key)
		if bytes.Equal(value, largeValueOf(key)) {
			return
		}
		lost <- key
		_, existErr := d.Exist(ctx, key)
		_, ttlErr := d.TimeToLive(ctx, key)
		_, countErr := d.Increment(ctx, key, 1, datasystem.Mode(yr.Replicated))
		createErr := d.Set(ctx, key, []byte("x"), datasystem.Mode(yr.Replicated), datasystem.IfAbsent())
		for _, err := range []error{getErr, existErr, ttlErr, countErr, createErr, d.Expire(ctx, time.Hour, key)} {
			l.expectKeyError(err, yr.KeyLost, "")
		}
	})
	close(lost)
	if len(lost) == 0 || !l.healthShowsLoss() {
		l.violationf("%d keys are lost; health shows a loss: %v", len(lost), l.healthShowsLoss())
	}
	l.acceptLoss()
	for key := range lost {
		l.expectKeyError(getKey(l.t.Context(), l.founder, key), yr.ObjectNotFound, "")
	}
	if l.healthShowsLoss() {
		l.violationf("health shows a loss that was accepted")
	}
}

func (l *load) healthShowsLoss() bool {
	var health yr.Health
	check(l.outside.request(l.t.Context(), l.founder, http.MethodGet, "/yr/v1/health", nil, &health))
	return strings.Contains(fmt.Sprint(health), "yr ds accept-loss")
}

func TestAReplicatedValueGetsItsSecondCopyWhenANodeJoins(t *testing.T) {
	scenario(t, 1, 0, func(t *testing.T, l *load) {
		writeReplicatedValues(l.founder)
		l.addNode(false)
		l.awaitTwoHolders()
		powerCycle(l.founder)
		l.awaitHealthy()
		readLargeValues(t.Context(), l.founder)
	})
}

// The home dies before its replica has the deletions. So the keys go on to exist, and need their values.
func TestADeletionThatDiesWithItsHomeLosesNoValue(t *testing.T) {
	scenario(t, 1, 2, func(t *testing.T, l *load) {
		home, replica := l.all()[1], l.all()[2]
		writeReplicatedValues(l.founder)
		l.awaitTwoHolders()
		heal := l.net.drop([][2]*machine{{home.machine, replica.machine}})
		awaitDeletions := eachKey(func(key string) {
			_ = home.withKeys(func(ctx context.Context, d *datasystem.Client) error { return d.Delete(ctx, key) })
		})
		time.Sleep(100 * time.Millisecond)
		home.powerOff()
		awaitDeletions()
		heal()
		home.restart()
		l.awaitHealthy()
		time.Sleep(5 * time.Second) // for the audit of the values
		l.founder.onEachKey(func(ctx context.Context, d *datasystem.Client, key string) {
			if value, err := d.Get(ctx, key); !bytes.Equal(value, largeValueOf(key)) {
				l.expectKeyError(err, yr.ObjectNotFound, "")
			}
		})
	})
}

// Some keys lose their slot, some only their value, and some nothing.
func TestReplicatedValuesAreReportedLostWithTwoNodes(t *testing.T) {
	scenario(t, 1, 2, func(t *testing.T, l *load) {
		agents := l.others(l.founder)
		loseBoth := func() {
			writeReplicatedValues(agents[0])
			l.awaitTwoHolders()
			agents[0].powerOff()
			powerCycle(agents[1])
			agents[0].restart()
			l.awaitHealthy()
			time.Sleep(5 * time.Second)
		}
		loseBoth()
		l.expectReportedLoss()
		loseBoth()
		writeReplicatedValues(l.founder)
		l.awaitTwoHolders() // so the copies of keys whose slots were lost are freed
		readLargeValues(t.Context(), l.founder)
	})
}

func TestReplicatedKeysAreReportedLostAfterARestart(t *testing.T) {
	for name, c := range map[string]struct {
		masters, agents int
		end             func(*node)
	}{
		"stop_of_the_only_node":      {1, 0, (*node).stop},
		"power_loss_without_masters": {0, 2, (*node).powerOff},
	} {
		t.Run(name, func(t *testing.T) {
			scenario(t, c.masters, c.agents, func(_ *testing.T, l *load) {
				writeReplicatedValues(l.founder)
				for _, n := range l.all() {
					c.end(n)
				}
				for _, n := range l.all() {
					n.restart()
				}
				l.awaitHealthy()
				l.expectReportedLoss()
			})
		})
	}
}

func TestALaterLossOfRestoredReplicatedKeysIsReported(t *testing.T) {
	simulate(t, "go test ./test/sim -run "+t.Name(), func(t *testing.T) {
		persist := func(s *simulation) { s.settings = []string{"values.ds_worker.spill_persist=true"} }
		l := &load{simulation: startCluster(t, 1, 1, 0, persist)}
		check(setKey(t.Context(), l.founder, "key", 8, yr.Replicated))
		l.founder.stop()
		l.founder.restart()
		l.awaitHealthy()
		check(getKey(t.Context(), l.founder, "key"))
		l.acceptLoss()
		powerCycle(l.founder)
		l.awaitHealthy()
		l.expectKeyError(getKey(t.Context(), l.founder, "key"), yr.KeyLost, "")
	})
}
