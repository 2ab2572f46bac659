package client

import (
	"context"
	_ "embed" // neighbour.py
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"slices"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"yr/bench/figures"
	"yr/sdk/go/yr"
	"yr/test/harness"
)

const (
	singles    = 2000 // calls one after the other, for their latency
	batch      = 1000 // calls that are made before the first result is read
	batches    = 50
	goroutines = 1000 // each with one call at a time
	frame      = 96   // bytes of a small call, and of a small result
	reply      = 64

	// echoEnv makes this binary the partner of the echo.
	echoEnv = "YR_BENCH_ECHO"
)

// neighbour is a Python program that does the same in each round.
//
//go:embed neighbour.py
var neighbour string

func TestMain(m *testing.M) {
	if os.Getenv(echoEnv) != "" {
		echo(connection(3))
		return
	}
	yr.Register(One, NewThing)
	yr.Main(func() { m.Run() })
}

// side is what is measured of one way to call: in us, and calls a second.
type side struct{ p50, p99, rate, together, cpu []float64 }

// BenchmarkCalls runs rounds, the first of which does not count, and prints a table: medians, least and
// most, and ratios to the echo of the same round.
func BenchmarkCalls(b *testing.B) {
	cluster := harness.Start(b)
	client, err := yr.Open(b.Context(), yr.Options{Socket: cluster.Session.Socket})
	if err != nil {
		b.Fatal(err)
	}
	defer func() { _ = client.Close() }()
	counter, err := client.Class("collections", "Counter").Create(b.Context())
	if err != nil {
		b.Fatal(err)
	}
	zero, numbers := client.Function("builtins", "int"), client.Function("builtins", "range")
	floor, neighbour := newFloor(b), cluster.Python(neighbour)
	var function, method, bare, python, record side
	var items []float64
	for i := range figures.Rounds() + 1 {
		if i == 1 {
			function, method, bare, python, record, items = side{}, side{}, side{}, side{}, side{}, nil
		}
		floor.measure(b, &bare)
		measure(b, &function, func(ctx context.Context) *yr.Ref { return zero.Call(ctx) })
		measure(b, &method, func(ctx context.Context) *yr.Ref { return counter.Call(ctx, "__len__") })
		neighbour.Tell("go")
		python.read(b, neighbour.Says(fmt.Sprintf("round %d:", i)))
		items = append(items, rate(b, batch*batches, func() error {
			for _, err := range yr.Each[int](b.Context(), numbers.Items(b.Context(), batch*batches)) {
				if err != nil {
					return err
				}
			}
			return nil
		}))
		record.latencies(b, func() error {
			_, err := client.Records().Put(b.Context(), "bench", []byte("value"))
			return err
		})
	}
	t := figures.NewTable(os.Stdout)
	t.Row("echo between two processes, p50", "us", bare.p50, nil, "")
	t.Row("the same in batches of 1000", "/s", bare.rate, nil, "")
	for _, s := range []struct {
		name string
		*side
	}{{"function", &function}, {"method", &method}} {
		t.Row(s.name+" called and awaited, p50", "us", s.p50, over(s.p50, bare.p50), "x echo")
		t.Row("", "", nil, over(s.p50, python.p50), "x Python's")
		t.Row(s.name+" called and awaited, p99", "us", s.p99, over(s.p99, bare.p99), "x echo")
		t.Row(s.name+" in batches of 1000", "/s", s.rate, over(s.rate, bare.rate), "of echo")
		t.Row("", "", nil, over(s.rate, python.rate), "of Python's")
		t.Row(s.name+" from 1000 goroutines", "/s", s.together, nil, "")
		t.Row(s.name+", the caller's CPU", "us", s.cpu, nil, "")
	}
	t.Row("items of a generator", "/s", items, over(items, bare.rate), "of echo")
	t.Row("record on disk, p50", "us", record.p50, over(record.p50, bare.p50), "x echo")
	t.Print()
}

func over(values, floors []float64) []float64 {
	ratios := make([]float64, len(values))
	for i := range values {
		ratios[i] = values[i] / floors[i]
	}
	return ratios
}

// measure calls one by one, in batches, and from many goroutines.
func measure(b *testing.B, s *side, call func(context.Context) *yr.Ref) {
	ctx := context.Background()
	s.latencies(b, func() error {
		ref := call(ctx)
		defer ref.Release()
		_, err := yr.Get[int](ctx, ref)
		return err
	})
	before := cpu()
	s.rate = append(s.rate, rate(b, batch*batches, func() error {
		refs := make([]*yr.Ref, batch)
		for range batches {
			for i := range refs {
				refs[i] = call(ctx)
			}
			if _, err := yr.GetAll[int](ctx, refs...); err != nil {
				return err
			}
			for _, ref := range refs {
				ref.Release()
			}
		}
		return nil
	}))
	s.cpu = append(s.cpu, float64((cpu()-before).Nanoseconds())/1000/(batch*batches))
	s.together = append(s.together, rate(b, batch*batches, func() error {
		var all errgroup.Group
		for range goroutines {
			all.Go(func() error {
				for range batch * batches / goroutines {
					ref := call(ctx)
					if _, err := yr.Get[int](ctx, ref); err != nil {
						return err
					}
					ref.Release()
				}
				return nil
			})
		}
		return all.Wait()
	}))
}

func (s *side) latencies(b *testing.B, trip func() error) {
	took := make([]float64, singles)
	for i := range took {
		began := time.Now()
		if err := trip(); err != nil {
			b.Fatal(err)
		}
		took[i] = float64(time.Since(began).Nanoseconds()) / 1000
	}
	slices.Sort(took)
	s.p50, s.p99 = append(s.p50, took[len(took)/2]), append(s.p99, took[len(took)*99/100])
}

// read takes a line of neighbour.py.
func (s *side) read(b *testing.B, line string) {
	var round int
	var p50, rate float64
	if _, err := fmt.Sscanf(line, "round %d: %f %f", &round, &p50, &rate); err != nil {
		b.Fatal(err)
	}
	s.p50, s.rate = append(s.p50, p50), append(s.rate, rate)
}

func rate(b *testing.B, n int, f func() error) float64 {
	began := time.Now()
	if err := f(); err != nil {
		b.Fatal(err)
	}
	return float64(n) / time.Since(began).Seconds()
}

// cpu is what this process has used.
func cpu() time.Duration {
	var u syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u)
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// ---- the floor

// floor is an echo over a Unix socket with another Go process, which looks at every frame and does nothing else.
type floor struct{ conn net.Conn }

func newFloor(b *testing.B) floor {
	pair, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		b.Fatal(err)
	}
	theirs := os.NewFile(uintptr(pair[1]), "echo")
	partner := exec.Command(os.Args[0])
	partner.Env, partner.ExtraFiles = append(os.Environ(), echoEnv+"=1"), []*os.File{theirs}
	if err := partner.Start(); err != nil {
		b.Fatal(err)
	}
	_ = theirs.Close()
	conn := connection(uintptr(pair[0]))
	b.Cleanup(func() {
		_ = conn.Close()
		_ = partner.Wait()
	})
	return floor{conn}
}

func connection(fd uintptr) net.Conn {
	f := os.NewFile(fd, "socket")
	conn, err := net.FileConn(f)
	if err != nil {
		panic(err)
	}
	_ = f.Close()
	return conn
}

func (f floor) measure(b *testing.B, s *side) {
	s.latencies(b, func() error { return f.trip(1) })
	s.rate = append(s.rate, rate(b, batch*batches, func() error {
		for range batches {
			if err := f.trip(batch); err != nil {
				return err
			}
		}
		return nil
	}))
}

func (f floor) trip(n int) error {
	frames := make([]byte, n*frame)
	for at := 0; at < len(frames); at += frame {
		binary.LittleEndian.PutUint32(frames[at:], frame)
	}
	if _, err := f.conn.Write(frames); err != nil {
		return err
	}
	_, err := io.ReadFull(f.conn, frames[:n*reply])
	return err
}

// echo answers every frame that has come, until the other end closes.
func echo(conn net.Conn) {
	buf, answers, have := make([]byte, 128<<10), []byte(nil), 0
	for {
		n, err := conn.Read(buf[have:])
		if err != nil {
			return
		}
		have += n
		at := 0
		for answers = answers[:0]; have-at >= frame; at += int(binary.LittleEndian.Uint32(buf[at:])) {
			answers = append(answers, buf[at:at+reply]...)
		}
		have = copy(buf, buf[at:have])
		if _, err := conn.Write(answers); err != nil {
			return
		}
	}
}
