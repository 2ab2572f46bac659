// Package tests runs Go programs that define functions. The test binary is their worker.
package tests

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"iter"
	"os"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/edition"
	"yr/sdk/go/yr"
	"yr/test/harness"
)

func TestMain(m *testing.M) {
	if os.Getenv("OPEN_TOO_EARLY") != "" {
		_, _ = yr.Open(context.Background(), yr.Options{})
	}
	yr.Register(Add, Echo, Fail, Fibonacci, Hold, Nest, Scale, Secret, Count, Sum, AddTo, ThirdTime, Plain, NewCounter)
	yr.Register(Book, NewLedger, TypeOf)
	registerValues()
	yr.Register(Raise, Report, Unwind, till, Die)
	registerErrors()
	yr.Main(func() {
		_ = os.Setenv(edition.Variable, string(edition.Newest))
		m.Run()
	})
}

func start(t *testing.T, args ...string) *harness.Cluster {
	return harness.Start(t, append(args, "-s", `values.host_ip="127.0.0.1"`)...)
}

func open(t *testing.T, o yr.Options) (context.Context, *yr.Client) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	t.Cleanup(cancel)
	client, err := yr.Open(ctx, o)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, client.Close()) })
	return ctx, client
}

func get[T any](t *testing.T, f yr.Future[T]) T {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	value, err := f.Get(ctx)
	require.NoError(t, err)
	return value
}

// Journal is a file in which a test and its workers note events.
type Journal string

func newJournal(t *testing.T) Journal { return Journal(t.TempDir() + "/journal") }

func (j Journal) note(event string) {
	f, _ := os.OpenFile(string(j), os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	defer f.Close()
	_, _ = f.WriteString(event + "\n")
}

func (j Journal) count(event string) int {
	text, _ := os.ReadFile(string(j))
	return strings.Count(string(text), event+"\n")
}

func (j Journal) await(ctx context.Context, event string, times int) error {
	for j.count(event) < times && ctx.Err() == nil {
		time.Sleep(2 * time.Millisecond)
	}
	return ctx.Err()
}

type Order struct {
	Item   string
	Placed time.Time
	Prices map[int]float32
	Next   *Order
}

type Account struct{ balance int }

var errSoldOut = errors.New("sold out")

func Add(_ context.Context, a, b int) (int, error)     { return a + b, nil }
func Echo(_ context.Context, o Order) (Order, error)   { return o, nil }
func Secret(_ context.Context, a Account) (int, error) { return a.balance, nil }
func TypeOf(_ context.Context, v any) (string, error)  { return fmt.Sprintf("%T", v), nil }
func Plain(text string) string                         { return strings.ToUpper(text) }

func Fail(ctx context.Context, how string) (int, error) {
	switch how {
	case "panic":
		panic("no pens")
	case "goexit":
		runtime.Goexit()
	case "goroutine":
		go panic("in the background")
		<-ctx.Done()
	case "nested":
		return yr.Func1(yr.FromContext(ctx), Fail).Call(ctx, "error").Get(ctx)
	}
	return 0, fmt.Errorf("pens:\n\n%w", errSoldOut)
}

func Fibonacci(ctx context.Context, n int) (int, error) {
	if n < 2 {
		return n, nil
	}
	client := yr.FromContext(ctx)
	self := yr.Func1(client, Fibonacci, yr.InvokeOptions{CPU: 4000, Memory: 128})
	sum := yr.Func2(client, Add).CallWith(ctx, self.Call(ctx, n-1), self.Call(ctx, n-2))
	if n%2 == 0 {
		<-sum.Done()
	}
	return sum.Get(ctx)
}

func pattern(size int) []byte { return bytes.Repeat([]byte("0123456"), size/7+1)[:size] }

func Hold(ctx context.Context, j Journal, size int) ([]byte, error) {
	j.note("started")
	err := j.await(ctx, "proceed", 1)
	j.note(fmt.Sprint("ended: ", err))
	return pattern(size), err
}

// Nest returns a reference that only its result has, and notes when the worker has dropped its own.
func Nest(ctx context.Context, j Journal) ([]yr.Future[string], error) {
	_, _ = Hold(ctx, j, 0)
	inner, err := yr.Put(ctx, yr.FromContext(ctx), "inner")
	runtime.AddCleanup(inner.Ref, j.note, "dropped")
	return []yr.Future[string]{inner}, err
}

func Scale(_ context.Context, numbers []float64, factor float64) ([]float64, error) {
	for i := range numbers {
		numbers[i] *= factor
	}
	return numbers, nil
}

func Count(_ context.Context, j Journal, n int) (iter.Seq2[int, error], error) {
	return func(yield func(int, error) bool) {
		defer j.note("left")
		for i := range n {
			j.note("yield")
			if !yield(i, nil) {
				return
			}
		}
		yield(0, errSoldOut)
	}, nil
}

func Sum(ctx context.Context, first yr.Future[int], others []yr.Future[int]) (yr.Future[int], error) {
	for _, other := range others {
		first = yr.Func2(yr.FromContext(ctx), Add).CallWith(ctx, first, other)
	}
	return first, nil
}

func AddTo(ctx context.Context, counter yr.Handle[Counter], n int) (int, error) {
	return yr.Method1(counter, (*Counter).Add).Call(ctx, n).Get(ctx)
}

func ThirdTime(_ context.Context, j Journal) (int, error) {
	j.note("attempt")
	switch j.count("attempt") {
	case 1:
		os.Exit(3)
	case 2:
		return 0, errSoldOut
	}
	return j.count("attempt"), nil
}

type Counter struct {
	N       int `yr:"n,omitempty"`
	Padding []byte
	journal Journal    `yr:"-"`
	mu      sync.Mutex `yr:"-"`
}

func NewCounter(_ context.Context, j Journal, n int) (*Counter, error) {
	if n < 0 {
		return nil, errSoldOut
	}
	j.note("constructed")
	return &Counter{N: n, journal: j}, nil
}

func (c *Counter) Add(_ context.Context, n int) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.N += n
	return c.N, nil
}

// Next is Add(1) with a large argument and result.
func (c *Counter) Next(_ context.Context, prefix []byte) ([]byte, error) {
	c.N++
	return fmt.Append(prefix, c.N), nil
}

func (c *Counter) Save(ctx context.Context, padding int) (pid int, _ error) {
	c.Padding = pattern(padding)
	return os.Getpid(), yr.SaveState(ctx)
}

func (c *Counter) Size(context.Context) (int, error)                 { return len(c.Padding), nil }
func (c *Counter) Hold(ctx context.Context) ([]byte, error)          { return Hold(ctx, c.journal, 0) }
func (c *Counter) Fail(ctx context.Context, how string) (int, error) { return Fail(ctx, how) }
func (c *Counter) OnShutdown(context.Context)                        { c.journal.note("shut down") }
