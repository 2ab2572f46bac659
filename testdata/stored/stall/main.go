// Creates a detached instance of Go that saves its state. market.py reads it back with today's build of this program.
//
// Data of a released version stays as it is, so nothing here may change; more may follow.
package main

import (
	"context"
	"fmt"
	"log"
	"time"

	"yr/sdk/go/yr"
)

// Stall is the saved state.
type Stall struct {
	Prices map[string]int `yr:"prices"`
	Opened time.Time
	Sign   []byte
}

// NewStall returns an empty stall.
func NewStall(context.Context) (*Stall, error) { return &Stall{}, nil }

// Open fills and saves the state.
func (s *Stall) Open(ctx context.Context) (struct{}, error) {
	*s = Stall{map[string]int{"pears": 3, "plums": -4}, time.Unix(1_700_000_000, 5), []byte{0, 255}}
	return struct{}{}, yr.SaveState(ctx)
}

// Describe returns the state as text.
func (s *Stall) Describe(context.Context) (string, error) {
	return fmt.Sprint(s.Prices, s.Opened.UnixNano(), s.Sign), nil
}

func main() {
	yr.Register(NewStall)
	yr.Main(func() {
		if err := write(context.Background()); err != nil {
			log.Fatal(err)
		}
	})
}

func write(ctx context.Context) error {
	client, err := yr.Open(ctx, yr.Options{})
	if err != nil {
		return err
	}
	defer client.Close()
	stall, err := yr.Create0(ctx, client, NewStall, yr.InvokeOptions{Name: "stall", Detached: true, RecoverRetryTimes: 100})
	if err != nil {
		return err
	}
	_, err = yr.Method0(stall, (*Stall).Open).Call(ctx).Get(ctx)
	return err
}
