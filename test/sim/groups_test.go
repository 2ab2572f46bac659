package sim

// Resource groups: each reserves a scarce resource on two nodes, runs a function in each bundle, and is removed.

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	sdk "yr/sdk/go/yr"
)

// licenses is how much of the scarce resource each node has.
const licenses = 4

type groupLoad struct {
	*simulation
	removals sync.WaitGroup
}

func licensed(count int) map[string]float64 { return map[string]float64{"license": float64(count)} }

func spreadGroup(name string, nodes, each int) sdk.ResourceGroup {
	bundle := sdk.Bundle{CPU: 500, Memory: 500, CustomResources: licensed(each)}
	return sdk.ResourceGroup{Name: name, Strategy: sdk.StrictSpread, Bundles: slices.Repeat([]sdk.Bundle{bundle}, nodes)}
}

func (l *groupLoad) operate(ctx context.Context, number int) error {
	name, began := fmt.Sprint("group-", number), time.Now()
	return l.anyNode().withProgram(func(p *program) error {
		defer l.removals.Go(func() { l.remove(p, name) })
		return p.use(ctx, func(ctx context.Context, c *sdk.Client) error {
			l.tracef("%s is created on %s", name, p.node.name)
			if err := c.CreateResourceGroup(ctx, spreadGroup(name, 2, 1)); err != nil {
				return err
			}
			call := func(bundle int) *sdk.Ref {
				options := sdk.InvokeOptions{ResourceGroup: name, ResourceGroupBundle: bundle, CustomResources: licensed(1)}
				return c.Function("work", "bundled").With(options).Call(ctx, number, bundle)
			}
			calls, first, second := callLoad{l.simulation}, call(1), call(2)
			if err := errors.Join(calls.expect(ctx, first, number+1), calls.expect(ctx, second, number+2)); err != nil {
				return err
			}
			n := l.ledger.nodeOf("bundle 1 of %s", name)
			mayHaveMoved := n.disturbedSince(began) || p.node.disturbedSince(began)
			if n == l.ledger.nodeOf("bundle 2 of %s", name) && !mayHaveMoved {
				l.violationf("both bundles of %s are on %s", name, n.name)
			}
			return nil
		})
	})
}

func (l *groupLoad) remove(p *program, name string) {
	l.confirm(name+" is removed", func(ctx context.Context) error {
		if p.ending() {
			return nil
		}
		return p.use(ctx, func(ctx context.Context, c *sdk.Client) error { return c.RemoveResourceGroup(ctx, name) })
	})
}

// verify checks that no fault has leaked a reservation, or has released one twice.
func (l *groupLoad) verify() {
	l.removals.Wait()
	reserve := func(ctx context.Context, g sdk.ResourceGroup) error {
		return l.anyNode().inProgram(ctx, func(ctx context.Context, c *sdk.Client) error { return c.CreateResourceGroup(ctx, g) })
	}
	l.confirm("all licenses are free", func(ctx context.Context) error {
		return reserve(ctx, spreadGroup("all", len(l.all()), licenses))
	})
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	if reserve(ctx, spreadGroup("excess", 1, 1)) == nil {
		l.violationf("more licenses are reserved than the nodes have")
	}
}
