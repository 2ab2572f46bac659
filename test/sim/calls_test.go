package sim

// Functions and instances, called from one node and run on another.

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"testing"
	"time"

	"yr/pkg/yr"
	sdk "yr/sdk/go/yr"
)

type callLoad struct{ *simulation }

func (l callLoad) operate(ctx context.Context, number int) error {
	from := l.anyNode()
	return from.inProgram(ctx, func(ctx context.Context, c *sdk.Client) error {
		options := sdk.InvokeOptions{Affinities: []sdk.Affinity{{
			Elsewhere: true, Required: true, Tests: []sdk.LabelTest{{Key: "NODE_ID", Values: []string{string(from.name)}}},
		}}}
		if number%3 > 0 {
			return l.expect(ctx, c.Function("work", "double").With(options).Call(ctx, number), 2*number)
		}
		instance, err := c.Class("work", "Counter").With(options).Create(ctx)
		if err != nil {
			return err
		}
		defer func() { // also after the operation has timed out
			ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), operationTimeout)
			defer cancel()
			_ = instance.Terminate(ctx)
		}()
		var counts []*sdk.Ref
		for i := range 8 {
			counts = append(counts, instance.Call(ctx, "increment", number, i+1))
			if !l.calm.Load() { // A fault can come between two calls.
				time.Sleep(l.random.between(0, pick(l.random, []time.Duration{0, 0, 5 * time.Millisecond, 150 * time.Millisecond})))
			}
		}
		for i, count := range counts {
			if failure := l.expect(ctx, count, i+1); err == nil {
				err = failure
			}
		}
		return err
	})
}

func (l callLoad) expect(ctx context.Context, ref *sdk.Ref, want int) error {
	defer ref.Release()
	got, err := sdk.Get[int](ctx, ref)
	if err == nil && got != want {
		l.violationf("call %s has returned %d instead of %d", ref, got, want)
	}
	return err
}

func (callLoad) verify() {} // a call leaves nothing behind

// functions are those of the module work.
type functions struct{ *worker }

func (f functions) call(name string, args arguments) any {
	if name == "checksum" {
		return crc32.ChecksumIEEE(argument[[]byte](args, 0))
	}
	number, ledger := argument[int](args, 0), &f.node.cluster.ledger
	defer f.work()
	switch name {
	case "double":
		ledger.once(f.worker, "call %d", number)
		return 2 * number
	case "make":
		ledger.once(f.worker, "object %d", number)
		return objectBytes(number)
	case "bundled":
		bundle := argument[int](args, 1)
		ledger.once(f.worker, "bundle %d of group-%d", bundle, number)
		return number + bundle
	}
	panic(fmt.Sprint("there is no function ", name))
}

// counter is the class Counter. A call that runs twice or out of order returns a wrong count.
type counter struct {
	*worker
	count int
}

func (c *counter) call(method string, args arguments) any {
	c.node.cluster.ledger.once(c.worker, "increment %d of counter %d", argument[int](args, 1), argument[int](args, 0))
	if method == "large" {
		sleep(c.ctx, 50*time.Millisecond)
		return make([]byte, 60<<10)
	}
	c.count++
	c.work()
	return c.count
}

// If the worker resumes before the program, the instance gets the calls in the order in which the program resends them.
func TestCallsKeepTheirOrderThroughCrashesOfTheDaemon(t *testing.T) {
	scenario(t, 1, 1, func(t *testing.T, l *load) {
		check(l.founder.inProgram(t.Context(), func(ctx context.Context, c *sdk.Client) error {
			instance, err := c.Class("work", "Counter").Create(ctx)
			const rounds, each = 5, 20
			for round := 0; round < rounds && err == nil; round++ {
				var counts []*sdk.Ref
				for i := range each {
					counts = append(counts, instance.Call(ctx, "increment", round, i))
				}
				err = counts[0].Wait(ctx)
				l.founder.crashDaemon()
				for i, count := range counts {
					err = errors.Join(err, callLoad{l.simulation}.expect(ctx, count, round*each+i+1))
				}
				l.awaitHealthy()
			}
			return err
		}))
	})
}

// Some of the calls are made between the connection to the restarted daemon and its handshake.
func TestCallsToAnotherNodesInstanceRunOnceThroughCrashesOfItsDaemon(t *testing.T) {
	scenario(t, 1, 1, func(t *testing.T, l *load) {
		home := l.all()[1]
		var created *sdk.Instance
		check(home.inProgram(t.Context(), func(ctx context.Context, c *sdk.Client) (err error) {
			created, err = c.Class("work", "Counter").Create(ctx)
			return err
		}))
		defer created.Terminate(t.Context())
		check(l.founder.inProgram(t.Context(), func(ctx context.Context, c *sdk.Client) error {
			instance, err := c.InstanceWithID(sdk.Python, created.ID())
			check(err)
			var counts []*sdk.Ref
			call := func() { counts = append(counts, instance.Call(ctx, "increment", 0, len(counts))) }
			call()
			for range 4 {
				check(counts[len(counts)-1].Wait(ctx))
				crashed := home.current().run
				home.crashDaemon()
				for home.current().run == crashed {
					time.Sleep(time.Millisecond)
				}
				for range 200 {
					call()
					time.Sleep(100 * time.Microsecond)
				}
			}
			for i, count := range counts {
				check(callLoad{l.simulation}.expect(ctx, count, i+1))
			}
			return nil
		}))
	})
}

// While the caller's daemon is down, an instance on another node returns more than that node keeps.
func TestACallWhoseResultIsLostWithTheCallersDaemonDoesNotRunAgain(t *testing.T) {
	for name, row := range map[string]struct {
		creator int
		outage  time.Duration
	}{"own": {1, 0}, "foreign": {0, 0}, "foreign_after_a_long_outage": {0, 8 * time.Second}} {
		t.Run(name, func(t *testing.T) {
			scenario(t, 1, 1, func(t *testing.T, l *load) {
				caller := l.all()[1]
				options := sdk.InvokeOptions{Concurrency: 100, Affinities: []sdk.Affinity{{
					Required: true, Tests: []sdk.LabelTest{{Key: "NODE_ID", Values: []string{string(l.founder.name)}}},
				}}}
				var created *sdk.Instance
				check(l.all()[row.creator].inProgram(t.Context(), func(ctx context.Context, c *sdk.Client) (err error) {
					created, err = c.Class("work", "Counter").With(options).Create(ctx)
					return err
				}))
				defer created.Terminate(t.Context())
				check(caller.inProgram(t.Context(), func(ctx context.Context, c *sdk.Client) error {
					instance, err := c.InstanceWithID(sdk.Python, created.ID())
					check(err)
					results := make([]*sdk.Ref, 50)
					for i := range results {
						results[i] = instance.Call(ctx, "large", 0, i)
					}
					time.Sleep(20 * time.Millisecond)
					caller.crashDaemon()
					time.AfterFunc(row.outage, partition(true, true)(l, caller, nil))
					lost := 0
					for _, result := range results {
						if err := result.Wait(ctx); errors.Is(err, yr.Communication) {
							lost++
						} else {
							check(err)
						}
					}
					if lost == 0 || lost == len(results) && row.outage == 0 {
						l.violationf("%d results are lost; the node keeps the last MiB", lost)
					}
					return instance.Call(ctx, "large", 1, 0).Wait(ctx)
				}))
			})
		})
	}
}

// Terminate must not return while the instance lives, because tasks rely on it before they repeat an attempt.
func TestTerminateEndsAnInstanceThatSeemedLost(t *testing.T) {
	for name, fault := range map[string]func(l *load, caller, home *node){
		"after_a_partition": func(l *load, caller, _ *node) {
			heal := partition(true, true)(l, caller, nil)
			time.Sleep(8 * time.Second)
			heal()
			l.awaitHealthy()
		},
		"before_its_worker_resumes": func(_ *load, _, home *node) {
			for _, w := range home.current().parent.liveWorkers() {
				w.setPaused(true)
				time.AfterFunc(3*time.Second, func() { w.setPaused(false) })
			}
			home.crashDaemon()
			time.Sleep(2 * time.Second)
		},
	} {
		t.Run(name, func(t *testing.T) {
			scenario(t, 1, 2, func(t *testing.T, l *load) {
				caller, home := l.all()[1], l.all()[2]
				var created *sdk.Instance
				check(home.inProgram(t.Context(), func(ctx context.Context, c *sdk.Client) (err error) {
					created, err = c.Class("work", "Counter").Create(ctx)
					return err
				}))
				check(caller.inProgram(t.Context(), func(ctx context.Context, c *sdk.Client) error {
					instance, err := c.InstanceWithID(sdk.Python, created.ID())
					check(err)
					check(instance.Call(ctx, "increment", 0, 0).Wait(ctx))
					fault(l, caller, home)
					return c.Terminate(ctx, created.ID())
				}))
				time.Sleep(5 * time.Second)
				if created.Err() == nil || len(home.current().parent.liveWorkers()) > 0 {
					l.violationf("the instance has survived its termination")
				}
			})
		})
	}
}
