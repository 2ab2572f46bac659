// Squares numbers in workers, and adds them up in an instance. Start it with: go run .
package main

import (
	"context"
	"fmt"
	"log"

	"yr/sdk/go/yr"
)

// Square runs in workers.
func Square(_ context.Context, x int) (int, error) { return x * x, nil }

// Sum lives in a worker of its own.
type Sum struct{ Total int }

// NewSum is its constructor.
func NewSum(context.Context) (*Sum, error) { return &Sum{}, nil }

// Add returns the new total.
func (s *Sum) Add(_ context.Context, x int) (int, error) {
	s.Total += x
	return s.Total, nil
}

func main() {
	yr.Register(Square, NewSum)
	yr.Main(func() { // Workers run this same executable, and serve calls instead of this function.
		if err := run(context.Background()); err != nil {
			log.Fatal(err)
		}
	})
}

func run(ctx context.Context) error {
	client, err := yr.Open(ctx, yr.Options{Edition: "0.6"})
	if err != nil {
		return err
	}
	defer client.Close()

	sum, err := yr.Create0(ctx, client, NewSum)
	if err != nil {
		return err
	}
	square, add := yr.Func1(client, Square), yr.Method1(sum, (*Sum).Add)
	var last yr.Future[int]
	for x := 1; x <= 4; x++ {
		last = add.CallWith(ctx, square.Call(ctx, x)) // Neither call waits.
	}
	total, err := last.Get(ctx)
	if err != nil {
		return err
	}
	fmt.Println("1 + 4 + 9 + 16 =", total)
	return nil
}
