// Gopeer has what the other languages call in Go.
package main

import (
	"context"
	"errors"
	"log"

	"yr/sdk/go/yr"
)

type point struct {
	X    int    `yr:"x"`
	Name string `yr:"name"`
}

type counter struct{ count int }

func newCounter(count int) *counter { return &counter{count} }

func (c *counter) Add(n int) int {
	c.count += n
	return c.count
}

func echo(value any) any   { return value }
func abscissa(p point) int { return p.X }
func fail() error          { return errors.New("out of cheese") }

func nested(ctx context.Context, x int) (int, error) {
	return yr.Get[int](ctx, yr.FromContext(ctx).FunctionIn(yr.Go, "", "abscissa").Call(ctx, point{X: x}))
}

func bump(ctx context.Context, instance *yr.Instance) (int, error) {
	return yr.Get[int](ctx, instance.Call(ctx, "add", 1))
}

func shiftInJava(ctx context.Context, urn string, p point) (point, error) {
	shift := yr.FromContext(ctx).FunctionIn(yr.Java, "peers.Peer", "shift").With(yr.InvokeOptions{Registered: urn})
	return yr.Get[point](ctx, shift.Call(ctx, p))
}

func main() {
	yr.Register(newCounter, echo, abscissa, fail, nested, bump, shiftInJava)
	yr.Main(func() { log.Fatal("this program is only a worker") })
}
