//go:build ignore

// Command protoactor counts calls of Proto.Actor's remote actors from one process to another, with as
// many callers as bench/actors has. Those actors live in their host's memory: one hop, and nothing stored.
package main

import (
	"fmt"
	"io"
	"log"
	"log/slog"
	"os"
	"os/exec"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/remote"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"yr/bench/figures"
)

const callers, callsOfEach = 128, 400

func main() {
	system := actor.NewActorSystem(actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger { return slog.New(slog.DiscardHandler) }))
	remote.NewRemote(system, remote.Configure("127.0.0.1", 0)).Start()
	if len(os.Args) > 1 {
		host(system)
		return
	}
	child := exec.Command(os.Args[0], "host")
	defer must(child.StdinPipe()).Close()
	said := must(child.StdoutPipe())
	must(0, child.Start())
	var address string
	must(fmt.Fscan(said, &address))
	var rates []float64
	for range figures.Rounds() {
		var all sync.WaitGroup
		begun := time.Now()
		for n := range callers {
			all.Go(func() {
				counter := actor.NewPID(address, fmt.Sprint(n))
				for range callsOfEach {
					must(system.Root.RequestFuture(counter, wrapperspb.UInt64(1), time.Minute).Result())
				}
			})
		}
		all.Wait()
		rates = append(rates, callers*callsOfEach/time.Since(begun).Seconds())
	}
	table := figures.NewTable(os.Stdout)
	table.Row("calls of Proto.Actor's remote actors", "/s", rates, nil, "")
	table.Print()
}

func host(system *actor.ActorSystem) {
	for n := range callers {
		var count uint64
		must(system.Root.SpawnNamed(actor.PropsFromFunc(func(c actor.Context) {
			if more, ok := c.Message().(*wrapperspb.UInt64Value); ok {
				count += more.Value
				c.Respond(wrapperspb.UInt64(count))
			}
		}), fmt.Sprint(n)))
	}
	fmt.Println(system.Address())
	must(io.ReadAll(os.Stdin))
}

func must[T any](v T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return v
}
