package sim

// Functions and instances, called from one node and run on another.

import (
	"context"
	"fmt"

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
		defer instance.Terminate(ctx)
		var counts []*sdk.Ref
		for range 3 {
			counts = append(counts, instance.Call(ctx, "increment"))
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

func (c *counter) call(string, arguments) any {
	c.count++
	c.node.cluster.tracef("call %d of the counter runs in %s on %s", c.count, c.spec.Worker, c.node.name)
	c.work()
	return c.count
}
