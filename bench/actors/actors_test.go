package actors

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"yr/bench/figures"
	pb "yr/gateway/spawn/spawnpb"
	"yr/test/harness"
	"yr/test/harness/spawner"
)

const (
	callers  = 128 // each with a connection and an actor of its own
	hostPath = "/api/v1/actors/actions"
)

// step is the nth of all requests, made by one of the callers.
type step func(c *spawner.Caller, caller, n int) error

// rate makes requests and returns how many that were a second.
func rate(b *testing.B, address string, callers, requests int, do step) float64 {
	var next atomic.Int64
	var all errgroup.Group
	begun := time.Now()
	for caller := range callers {
		all.Go(func() (err error) {
			c := spawner.Caller{Address: address}
			defer c.Close()
			for n := int(next.Add(1)); n <= requests && err == nil; n = int(next.Add(1)) {
				err = do(&c, caller, n-1)
			}
			return err
		})
	}
	require.NoError(b, all.Wait())
	return float64(requests) / time.Since(begun).Seconds()
}

// median is that of a lone caller's requests, in microseconds.
func median(b *testing.B, address string, do step) float64 {
	took := make([]float64, 1000)
	rate(b, address, 1, len(took), func(c *spawner.Caller, _, n int) error {
		defer func(begun time.Time) { took[n] = time.Since(begun).Seconds() * 1e6 }(time.Now())
		return do(c, 0, n)
	})
	slices.Sort(took)
	return took[len(took)/2]
}

func calling(action string) step {
	return func(c *spawner.Caller, caller, _ int) error {
		_, err := c.Call(strconv.Itoa(caller), action)
		return err
	}
}

// row is measured once in each round, so that all rows meet the same machine.
type row struct {
	what, unit, bar string
	measure         func() float64
}

// compare shows rows, and their ratios to the first.
func compare(table figures.Table, rows ...row) {
	values, ratios := make([][]float64, len(rows)), make([][]float64, len(rows))
	for round := range figures.Rounds() {
		for i, r := range rows {
			if values[i] = append(values[i], r.measure()); i > 0 {
				ratios[i] = append(ratios[i], values[i][round]/values[0][round])
			}
		}
	}
	for i, r := range rows {
		table.Row(r.what, r.unit, values[i], ratios[i], r.bar)
	}
}

func BenchmarkGoHost(b *testing.B) {
	h, table := harness.Start(b).HostActors(spawner.Counter(b)), figures.NewTable(os.Stdout)
	self := &pb.Id{System: spawner.System, Name: "0", Parent: "counter"}
	direct := func(c *spawner.Caller, _, _ int) error {
		return c.Post(hostPath, &pb.Turn{Actor: self, Action: "add", Context: &pb.Context{Self: self, State: spawner.Pack(1)}}, &pb.Outcome{})
	}
	many := func(address string, do step) func() float64 {
		return func() float64 { return rate(b, address, callers, 50_000, do) }
	}
	lone := func(address string, do step) func() float64 { return func() float64 { return median(b, address, do) } }
	compare(table,
		row{"the Go host alone", "/s", "", many(h.Address, direct)},
		row{"calls", "/s", ">= 30 000", many(h.Proxy, calling("add"))},
		row{"calls with a checkpoint", "/s", ">= 20 000", many(h.Proxy, calling("save"))})
	compare(table,
		row{"the Go host alone, p50", "us", "", lone(h.Address, direct)},
		row{"a call, p50", "us", "", lone(h.Proxy, calling("add"))},
		row{"a call with a checkpoint, p50", "us", "", lone(h.Proxy, calling("save"))})
	table.Print()
}

func BenchmarkMillion(b *testing.B) {
	const known, active = 1_000_000, 100_000
	c := harness.Start(b)
	counter, table := spawner.Counter(b), figures.NewTable(os.Stdout)
	h := c.HostActors(counter)
	spawned := rate(b, h.Proxy, 256, known/100, func(c *spawner.Caller, _, n int) error {
		var request pb.Spawn
		var answer pb.Accepted
		for i := range 100 {
			request.Actors = append(request.Actors, &pb.Id{Name: strconv.Itoa(n*100 + i), Parent: "counter"})
		}
		err := c.Post("/api/v1/system/"+spawner.System+"/actors/spawn", &request, &answer)
		return errors.Join(err, failure(answer.Status))
	})
	activated := rate(b, h.Proxy, callers, active, func(c *spawner.Caller, _, n int) error { return calling("save")(c, n*10, 0) })
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", c.Child()))
	require.NoError(b, err)
	_, rest, _ := strings.Cut(string(status), "VmHWM:")
	var peak float64
	_, _ = fmt.Sscan(rest, &peak)
	table.Row("spawning 1 000 000", "/s", []float64{spawned * 100}, nil, "")
	table.Row("activating and saving 100 000 of them", "/s", []float64{activated}, nil, "")
	table.Row("the daemon's peak of memory", "MB", []float64{peak * 1024 / 1e6}, nil, "< 1000")

	c.Stop()
	c.MustStart()
	h, nth := c.HostActors(counter), 0
	compare(table, row{"first call of a saved actor after a restart, p50", "us", "<= 2000", func() float64 {
		return median(b, h.Proxy, func(c *spawner.Caller, _, _ int) error {
			nth++
			count, err := c.Call(strconv.Itoa(nth*7919%active*10), "add")
			if count != 2 {
				return errors.Join(err, fmt.Errorf("the count is %d", count))
			}
			return nil
		})
	}})
	table.Print()
}

func failure(s *pb.Status) error {
	if s.GetCode() != pb.Status_OK {
		return errors.New(s.GetText())
	}
	return nil
}

func BenchmarkSpawnsPythonSDK(b *testing.B) {
	sdks := cmp.Or(os.Getenv("SPAWN_SDKS"), filepath.Join(harness.Root(), "build", "tools", "spawn-sdks"))
	python := filepath.Join(sdks, "python", "bin", "python")
	if _, err := os.Stat(python); err != nil {
		b.Skip("Spawn's Python SDK is not installed; see test/spawn/README.md")
	}
	program := filepath.Join(harness.Root(), "test", "spawn", "testdata", "spawn_app.py")
	h, table := harness.Start(b).HostActors("sh", "-c", `exec "$0" "$1" host 2>/dev/null`, python, program), figures.NewTable(os.Stdout)
	word := &pb.Packed{Type: "type.googleapis.com/google.protobuf.StringValue", Data: []byte("\n\x01a")}
	id := func(n int) *pb.Id { return &pb.Id{System: "spawn-system", Name: strconv.Itoa(n), Parent: "person"} }
	compare(table, row{"Spawn's Python host alone", "/s", "", func() float64 {
		return rate(b, h.Address, 8, 1000, func(c *spawner.Caller, n, _ int) error {
			return c.Post(hostPath, &pb.Turn{Actor: id(n), Action: "set", Value: word, Context: &pb.Context{Self: id(n), State: word}}, &pb.Outcome{})
		})
	}}, row{"calls", "/s", ">= 0.8 x", func() float64 {
		return rate(b, h.Proxy, 8, 1000, func(c *spawner.Caller, n, _ int) error {
			var r pb.Result
			err := c.Post("/api/v1/system/s/actors/a/invoke", &pb.Call{Actor: &pb.Target{Id: id(n)}, Action: "set", Value: word}, &r)
			return errors.Join(err, failure(r.Status))
		})
	}})
	table.Print()
}

func BenchmarkClasses(b *testing.B) {
	c, table := harness.Start(b), figures.NewTable(os.Stdout)
	compare(table, row{"a call of yr.actors from Python, saved, p50", "us", "", func() (took float64) {
		_, _ = fmt.Sscan(c.Run(`
import statistics, timeit
class Counter(yr.actors.Actor[int]):
    def add(self) -> int:
        self.state += 1
        return self.state
yr.init()
yr.actors.register(Counter)
say(statistics.median(timeit.repeat(Counter.named("c").add, number=1, repeat=1000)) * 1e6)
`), &took)
		return took
	}})
	table.Print()
}
