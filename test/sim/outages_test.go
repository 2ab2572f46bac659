package sim

// When things happen during and after an outage. The times are virtual.

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	"yr/pkg/yr"
	"yr/sdk/go/datasystem"
	sdk "yr/sdk/go/yr"
)

// within ends the test if f fails or takes longer than the limit.
func (s *simulation) within(limit time.Duration, what string, f func(context.Context) error) {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	if err := f(ctx); err != nil {
		s.violationf("%s within %v: %v", what, limit, err)
	}
}

func TestWorkersServeKeysWhileTheMastersHaveNoMajority(t *testing.T) {
	scenario(t, 3, 2, func(t *testing.T, l *load) {
		time.Sleep(3 * time.Second)
		writer, reader := l.all()[3], l.all()[4]
		m := writer.current().run.Membership().Slots()
		repair := l.beginOnEach(l.masters(), pause)
		time.Sleep(20 * time.Second)
		served := 0
		eachKey(func(key string) {
			slot := yr.SlotOf("", []byte(key))
			if strings.Contains(string(m.At(m.Home[slot]).ID+m.At(m.Replica[slot]).ID), "m") {
				return
			}
			l.within(time.Second, "writing "+key, func(ctx context.Context) error { return setKey(ctx, writer, key, 7, yr.MemoryOnly) })
			if valueSize(t.Context(), reader, key) != 7 {
				l.violationf("key %s has another value", key)
			}
			l.whileIdle(func() { served++ })
		})()
		if served == 0 {
			l.violationf("no key is on the two agents")
		}
		repair()
		l.awaitHealthy()
	})
}

func TestANodeIsDeadAfterItsTimeoutAndNotBefore(t *testing.T) {
	scenario(t, 1, 1, func(t *testing.T, l *load) {
		lost := l.all()[1]
		check(setKey(t.Context(), lost, "large", 8<<10, yr.MemoryOnly))
		check(l.founder.inProgram(t.Context(), func(ctx context.Context, c *sdk.Client) error {
			instance, err := c.Class("work", "Counter").With(on(lost)).Create(ctx)
			check(err)
			lost.powerOff()
			count := instance.Call(ctx, "increment", 0, 1)
			time.Sleep(yr.DefaultDeadTimeout - 5*time.Second)
			if err := getKey(ctx, l.founder, "large"); !errors.Is(err, yr.Unavailable) || instance.Err() != nil {
				l.violationf("before the timeout, the key has the error %v and the instance %v", err, instance.Err())
			}
			time.Sleep(7 * time.Second)
			if err := getKey(ctx, l.founder, "large"); !errors.Is(err, datasystem.ErrNotFound) || instance.Err() == nil {
				l.violationf("after the timeout, the key has the error %v and the instance %v", err, instance.Err())
			}
			if err := count.Wait(ctx); err == nil || !strings.Contains(err.Error(), string(lost.name)) {
				l.violationf("the call's error does not name the node: %v", err)
			}
			return nil
		}))
	})
}

// A detached instance leaves an unreachable node while it has a restart, and afterwards waits for its node.
func TestADetachedInstanceInTwoOutages(t *testing.T) {
	scenario(t, 3, 2, func(t *testing.T, l *load) {
		home, caller := l.all()[3], l.all()[4]
		r, instances := &recoverable{}, &instanceLoad{simulation: l.simulation}
		check(home.inProgram(t.Context(), func(ctx context.Context, c *sdk.Client) (err error) {
			options := sdk.InvokeOptions{Name: r.name(), Detached: true, RecoverRetryTimes: 1}
			r.handle, err = c.Class("recoverable", "Visitor").With(options).Create(ctx, r.number)
			return err
		}))
		l.quickWork.Store(true)
		visit := func(ctx context.Context) error { return instances.visitByName(ctx, caller, r, 1) }
		check(visit(t.Context()))
		time.Sleep(time.Second)
		heal := partition(true, true)(l, home, nil)
		l.within(7*time.Second, "the failover", visit)
		heal()
		l.awaitHealthy()
		check(instances.visit(t.Context(), r, r.handle, 2)) // the creator's handle follows it

		second, _ := visitors.Load(r.number)
		process := r.newest.Process
		time.AfterFunc(10*time.Second, partition(true, true)(l, second.(*visitor).node, nil))
		if check(visit(t.Context())); r.newest.Process != process {
			l.violationf("the instance was restarted once more than it allows")
		}
	})
}

func TestABundleLeavesAnUnreachableNodeUnlessAnInstanceWaitsInIt(t *testing.T) {
	for name, user := range map[string]int{"unused": -1, "used_by_its_owner": 0, "used_by_another_node": 1} {
		t.Run(name, func(t *testing.T) {
			scenario(t, 1, 2, func(t *testing.T, l *load) {
				l.quickWork.Store(true)
				options := sdk.InvokeOptions{ResourceGroup: "group-0", ResourceGroupBundle: 2, CustomResources: licensed(1)}
				call := func(ctx context.Context, number int) error {
					return l.founder.inProgram(ctx, func(ctx context.Context, c *sdk.Client) error {
						return c.Function("work", "double").With(options).Call(ctx, number).Wait(ctx)
					})
				}
				check(l.founder.inProgram(t.Context(), func(ctx context.Context, c *sdk.Client) error {
					return c.CreateResourceGroup(ctx, spreadGroup("group-0", 2, 1))
				}))
				check(call(t.Context(), 1))
				host := l.ledger.nodeOf("call 1")
				time.Sleep(3 * time.Second) // its worker exits
				if user < 0 {
					partition(true, true)(l, host, nil)
					l.within(7*time.Second, "the failover", func(ctx context.Context) error { return call(ctx, 2) })
					return
				}
				check(l.others(host)[user].inProgram(t.Context(), func(ctx context.Context, c *sdk.Client) error {
					instance, err := c.Class("work", "Counter").With(options).Create(ctx)
					check(err)
					time.AfterFunc(10*time.Second, partition(true, true)(l, host, nil))
					time.Sleep(15 * time.Second)
					return callLoad{l.simulation}.expect(ctx, instance.Call(ctx, "increment", 0, 1), 1)
				}))
			})
		})
	}
}

// The master declares itself and all others unreachable, and recreates their instances while they return.
func TestDetachedInstancesKeepTheirNamesThroughPausesOfTheOnlyMaster(t *testing.T) {
	scenario(t, 1, 3, func(t *testing.T, l *load) {
		l.quickWork.Store(true)
		instances := &instanceLoad{simulation: l.simulation}
		for round := range 6 {
			var visits sync.WaitGroup
			for i, home := range l.all() {
				r := &recoverable{number: 10*round + i}
				r.createDetached(t.Context(), home)
				visits.Go(func() {
					for until := time.Now().Add(18 * time.Second); time.Now().Before(until); time.Sleep(300 * time.Millisecond) {
						l.within(time.Minute, "a call", func(ctx context.Context) error { return instances.visitByName(ctx, l.anyNode(), r, 1) })
					}
					check(r.handle.Terminate(t.Context()))
				})
			}
			time.Sleep(time.Second)
			time.AfterFunc(10*time.Second+time.Duration(round)*300*time.Millisecond, pause(l, l.founder, nil))
			visits.Wait()
		}
	})
}

func TestNamesAreClaimedAndReleasedThroughAnOutage(t *testing.T) {
	for outage, want := range map[time.Duration]yr.Code{
		8 * time.Second: yr.OK, 20 * time.Second: yr.OK, 340 * time.Second: yr.Communication,
	} {
		t.Run(outage.String(), func(t *testing.T) {
			scenario(t, 1, 2, func(t *testing.T, l *load) {
				l.quickWork.Store(true)
				first, second := l.all()[1], l.all()[2]
				create := func(n *node, name string) error {
					return n.inProgram(t.Context(), func(ctx context.Context, c *sdk.Client) error {
						return c.CreateResourceGroup(ctx, sdk.ResourceGroup{Name: name, Bundles: []sdk.Bundle{{}}})
					})
				}
				check(errors.Join(create(first, "old"), create(second, "other")))
				heal := partition(true, true)(l, l.founder, nil)
				var work sync.WaitGroup
				work.Go(func() {
					time.Sleep(outage)
					heal()
				})
				check(first.inProgram(t.Context(), func(ctx context.Context, c *sdk.Client) error {
					return c.RemoveResourceGroup(ctx, "old")
				}))
				if want == yr.OK {
					work.Go(func() { (&recoverable{number: 1}).createDetached(t.Context(), first) })
				}
				if err := create(second, "new"); yr.CodeOf(err) != want {
					l.violationf("the creation of a group has ended with %v instead of code %d", err, want)
				}
				work.Wait()
				time.Sleep(15 * time.Second)
				check(create(second, "old"))
			})
		})
	}
}
