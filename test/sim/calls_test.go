package sim

// Functions and instances, called from one node and run on another.

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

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
			// A fault can come between two calls.
			time.Sleep(l.random.between(0, pick(l.random, []time.Duration{0, 0, 5 * time.Millisecond, 150 * time.Millisecond})))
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
	if name != "double" {
		panic(fmt.Sprint("there is no function ", name))
	}
	number := argument[int](args, 0)
	f.node.cluster.ledger.once(f.worker, "call %d", number)
	f.work()
	return 2 * number
}

// counter is the class Counter. A call that runs twice or out of order returns a wrong count.
type counter struct {
	*worker
	count int
}

func (c *counter) call(_ string, args arguments) any {
	c.count++
	c.node.cluster.ledger.once(c.worker, "increment %d of counter %d", argument[int](args, 1), argument[int](args, 0))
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
