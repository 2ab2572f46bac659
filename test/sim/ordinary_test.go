package sim

// Work that cannot run again. An outage destroys nothing, so none of it may fail.

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	sdk "yr/sdk/go/yr"
)

// on requires a node.
func on(n *node) sdk.InvokeOptions {
	options := near(n)
	options.Affinities[0].Required = true
	return options
}

// beginOrdinaryWork creates an instance on a node for another node's program, and one the other way round. They and a
// function are called until finish is.
func (l *load) beginOrdinaryWork(n *node) (finish func()) {
	if l.etcd != nil { // such a cluster runs no workers
		return func() {}
	}
	other := pick(l.random, l.others(n))
	calling, stop := context.WithCancel(context.Background())
	var running sync.WaitGroup
	for _, pair := range [][2]*node{{n, other}, {other, n}} {
		owner, host, number := pair[0], pair[1], int(l.numbers.Add(1))
		created := make(chan struct{})
		running.Go(func() {
			ctx, cancel := context.WithTimeout(context.Background(), 400*time.Second)
			defer cancel()
			err := owner.inProgram(ctx, func(ctx context.Context, c *sdk.Client) error {
				instance, err := c.Class("work", "Counter").With(on(host)).Create(ctx)
				if err != nil {
					return err
				}
				close(created)
				for count, last := 1, false; err == nil && !last; count++ {
					last = !sleep(calling, l.random.between(0, 2*time.Second))
					counted := instance.Call(ctx, "increment", number, count)
					err = errors.Join(l.makeObject(ctx, c, host), callLoad{l.simulation}.expect(ctx, counted, count))
				}
				return errors.Join(err, instance.Terminate(ctx))
			})
			if err != nil {
				l.violationf("ordinary work %d of %s on %s has failed in an outage: %v", number, owner.name, host.name, err)
			}
		})
		<-created
	}
	return func() {
		stop()
		running.Wait()
	}
}

func (l *load) makeObject(ctx context.Context, c *sdk.Client, host *node) error {
	number := int(l.numbers.Add(1))
	ref := c.Function("work", "make").With(on(host)).Call(ctx, number)
	defer ref.Release()
	got, err := sdk.Get[[]byte](ctx, ref)
	if err == nil && !bytes.Equal(got, objectBytes(number)) {
		return fmt.Errorf("object %d has wrong bytes", number)
	}
	return err
}
