package yr_test

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"yr/pkg/edition"
	"yr/sdk/go/yr"
	"yr/test/harness"
)

func TestMain(m *testing.M) {
	flag.Parse()
	if os.Getenv(examplesEnv) == "" { // TestExamples runs them
		skip := "^Example"
		if given := flag.Lookup("test.skip").Value.String(); given != "" {
			skip += "|" + given
		}
		_ = flag.Set("test.skip", skip)
	}
	_ = os.Setenv(edition.Variable, string(edition.Newest))
	m.Run()
}

const shop = `
import os, time

def total(prices, discount=0):
    return sum(prices) - discount

def echo(value):
    return value

def broken(what):
    raise KeyError(what)

def odd():
    return object()

def sleep(seconds, file):
    open(file, "w").close()
    time.sleep(seconds)
    return os.getpid()

def size(data):
    return len(data)

def zeros(n):
    return bytes(n)

def kind(value):
    return type(value).__name__

def trace():
    import yr
    return yr.log.get_trace_id()

def count(n, then=None):
    yield from range(n)
    if then:
        raise RuntimeError(then)

def halfway(n, gate):
    for i in range(n):
        while i == n // 2 and not os.path.exists(gate):
            time.sleep(0.01)
        yield i

def pages(n, size):
    for i in range(n):
        yield bytes([i]) * size

class Cart:
    def __init__(self, owner):
        if not owner:
            raise ValueError("a cart needs an owner")
        self.owner, self.items = owner, []

    def add(self, item):
        self.items.append(item)
        return len(self.items)

    def all(self):
        return self.items

    def pid(self):
        return os.getpid()

    def wait(self, file):
        while not os.path.exists(file):
            time.sleep(0.01)

    def forever(self):
        try:
            n = 0
            while True:
                yield n
                n += 1
        finally:
            self.items.append("left")

def fill(cart, item):
    import yr
    return yr.get(cart.add.invoke(item))
`

// begin starts a cluster whose workers find the module shop, and opens a client.
func begin(t testing.TB) (*harness.Cluster, *yr.Client) {
	t.Helper()
	c := harness.Start(t)
	return c, open(t, c)
}

func open(t testing.TB, c *harness.Cluster) *yr.Client {
	t.Helper()
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "shop.py"), []byte(shop), 0o600))
	here, err := os.Getwd()
	require.NoError(t, err)
	relative, err := filepath.Rel(here, dir)
	require.NoError(t, err)
	client, err := yr.Open(t.Context(), yr.Options{Socket: c.Session.Socket, CodePaths: []string{relative}})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, client.Close()) })
	return client
}

func soon(t testing.TB) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
	t.Cleanup(cancel)
	return ctx
}

type line struct {
	Item string   `yr:"item"`
	No   int      `yr:"no"`
	Tags []string `json:"tags"`
}

func TestFunctions(t *testing.T) {
	_, client := begin(t)
	ctx := soon(t)
	total, echo := client.Function("shop", "total"), client.Function("shop", "echo")

	t.Run("plain data comes and goes", func(t *testing.T) {
		sum, err := yr.Get[int](ctx, total.Call(ctx, []int{3, 4}, 2))
		require.NoError(t, err)
		require.Equal(t, 5, sum)
		want := []line{{"pen", 3, []string{"blue"}}, {"ink", 0, []string{}}}
		got, err := yr.Get[[]line](ctx, echo.Call(ctx, want))
		require.NoError(t, err)
		require.Equal(t, want, got)
		for value, name := range map[any]string{nil: "NoneType", true: "bool", 1: "int", 1.5: "float", "a": "str", time.Now(): "datetime"} {
			kind, err := yr.Get[string](ctx, client.Function("shop", "kind").Call(ctx, value))
			require.NoError(t, err)
			require.Equal(t, name, kind)
		}
	})

	t.Run("errors are typed", func(t *testing.T) {
		_, err := yr.Get[any](ctx, client.Function("shop", "broken").Call(ctx, "pen"))
		var raised *yr.Exception
		require.ErrorAs(t, err, &raised)
		require.Equal(t, "KeyError", raised.Class)
		require.Equal(t, "'pen'", raised.Message)
		require.Contains(t, raised.Traceback, "in broken")
		require.ErrorIs(t, err, yr.UserException)
		require.ErrorContains(t, err, "shop.broken: KeyError: 'pen'")

		require.ErrorIs(t, client.Function("shop", "absent").Call(ctx).Wait(ctx), yr.UserCodeLoad)
		require.ErrorIs(t, client.Function("absent", "f").Call(ctx).Wait(ctx), yr.UserCodeLoad)
		_, err = yr.Get[string](ctx, total.Call(ctx, []int{1}))
		require.ErrorIs(t, err, yr.Deserialization)
		require.ErrorContains(t, err, "an int does not fit into a Go string")
		require.ErrorContains(t, client.Function("shop", "odd").Call(ctx).Wait(ctx), "object cannot be passed to another language")
		require.ErrorIs(t, total.Call(ctx, func() {}).Wait(ctx), yr.ParamInvalid)
		require.ErrorIs(t, total.With(yr.InvokeOptions{CPU: 1}).Call(ctx).Wait(ctx), yr.ParamInvalid)
		more := yr.InvokeOptions{CustomResources: map[string]float64{"moon": 1}}
		require.ErrorIs(t, total.With(more).Call(ctx, []int{1}).Wait(ctx), yr.ResourceConfigError)
	})

	t.Run("many goroutines share a client", func(t *testing.T) {
		var all errgroup.Group
		for i := range 50 {
			all.Go(func() error {
				refs := make([]*yr.Ref, 40)
				for k := range refs {
					refs[k] = echo.Call(ctx, i*100+k)
				}
				got, err := yr.GetAll[int](ctx, refs...)
				for k := range got {
					if got[k] != i*100+k {
						t.Errorf("call %d of goroutine %d returned %d", k, i, got[k])
					}
				}
				return err
			})
		}
		require.NoError(t, all.Wait())
	})

	t.Run("a call ends with its context", func(t *testing.T) {
		begun := filepath.Join(t.TempDir(), "begun")
		short, cancel := context.WithCancel(ctx)
		slow := client.Function("shop", "sleep").Call(short, 60, begun)
		harness.Eventually(t, "the call runs", func() (bool, string) {
			_, err := os.Stat(begun)
			return err == nil, "not yet"
		})
		cancel()
		err := slow.Wait(ctx)
		require.ErrorIs(t, err, context.Canceled)
		require.ErrorIs(t, err, yr.Interrupted)

		past, cancel := context.WithTimeout(ctx, 50*time.Millisecond)
		defer cancel()
		require.ErrorIs(t, client.Function("shop", "sleep").Call(past, 60, begun).Wait(ctx), context.DeadlineExceeded)
		require.ErrorIs(t, echo.Call(past, 1).Wait(ctx), yr.DeadlineExceeded)
	})
}

func TestObjects(t *testing.T) {
	_, client := begin(t)
	ctx := soon(t)
	echo, size := client.Function("shop", "echo"), client.Function("shop", "size")

	t.Run("results go from call to call", func(t *testing.T) {
		first := echo.Call(ctx, []int{1, 2, 3})
		n, err := yr.Get[int](ctx, size.Call(ctx, first))
		require.NoError(t, err)
		require.Equal(t, 3, n)
		first.Release()
	})

	for _, n := range []int{0, 100, 5000, 200_000, 20 << 20} {
		t.Run(fmt.Sprintf("%d bytes", n), func(t *testing.T) {
			data := bytes.Repeat([]byte("abcd"), n/4)
			ref, err := client.Put(ctx, data)
			require.NoError(t, err)
			back, err := yr.Get[[]byte](ctx, ref)
			require.NoError(t, err)
			require.True(t, bytes.Equal(data, back))
			got, err := yr.Get[int](ctx, size.Call(ctx, ref))
			require.NoError(t, err)
			require.Equal(t, len(data), got)
			view, err := echo.Call(ctx, data).View(ctx) // an argument that is an object, and a result in shared memory
			require.NoError(t, err)
			require.True(t, bytes.Equal(data, view.Bytes()))
			view.Release()
			view.Release()
		})
	}

	t.Run("references travel in values", func(t *testing.T) {
		ref, err := client.Put(ctx, "inside")
		require.NoError(t, err)
		outer, err := client.Put(ctx, map[string]any{"ref": ref})
		require.NoError(t, err)
		ref.Release()
		type holder struct{ Ref *yr.Ref }
		got, err := yr.Get[holder](ctx, echo.Call(ctx, outer))
		require.NoError(t, err)
		outer.Release()
		text, err := yr.Get[string](ctx, got.Ref)
		require.NoError(t, err)
		require.Equal(t, "inside", text)
	})

	t.Run("what nobody refers to is gone", func(t *testing.T) {
		for range 20 {
			ref, err := client.Put(ctx, make([]byte, 50<<20)) // together more than there is room for
			require.NoError(t, err)
			ref.Release()
		}
		for range 20 {
			require.NoError(t, client.Function("shop", "zeros").Call(ctx, 50<<20).Wait(ctx))
			runtime.GC()
		}
	})
}

func TestInstances(t *testing.T) {
	c, client := begin(t)
	ctx := soon(t)
	carts := client.Class("shop", "Cart")

	cart, err := carts.Create(ctx, "Ada")
	require.NoError(t, err)
	refs := make([]*yr.Ref, 100)
	for i := range refs {
		refs[i] = cart.Call(ctx, "add", i)
	}
	counts, err := yr.GetAll[int](ctx, refs...)
	require.NoError(t, err)
	for i, n := range counts {
		require.Equal(t, i+1, n, "calls keep their order")
	}
	n, err := yr.Get[int](ctx, client.Function("shop", "fill").Call(ctx, cart, "from Python"))
	require.NoError(t, err)
	require.Equal(t, 101, n)
	require.NoError(t, cart.Terminate(ctx))
	require.ErrorIs(t, cart.Call(ctx, "add", 1).Wait(ctx), yr.InstanceExited)

	_, err = carts.Create(ctx, "")
	var raised *yr.Exception
	require.ErrorAs(t, err, &raised)
	require.Equal(t, "a cart needs an owner", raised.Message)

	named := carts.With(yr.InvokeOptions{Name: "cart", GetIfExists: true})
	one, err := named.Create(ctx, "Bob")
	require.NoError(t, err)
	two, err := named.Create(ctx, "Eve")
	require.NoError(t, err)
	require.Equal(t, one.ID(), two.ID())
	_, err = yr.Get[int](ctx, two.Call(ctx, "add", "pen"))
	require.NoError(t, err)
	other := open(t, c)
	found, err := other.Instance(ctx, "cart")
	require.NoError(t, err)
	items, err := yr.Get[[]string](ctx, found.Call(ctx, "all"))
	require.NoError(t, err)
	require.Equal(t, []string{"pen"}, items)
	_, err = other.Instance(ctx, "nobody")
	require.ErrorIs(t, err, yr.InstanceNotFound)

	short, err := carts.Create(ctx, "Zoe")
	require.NoError(t, err)
	require.NoError(t, short.Err())
	pid, err := yr.Get[int](ctx, short.Call(ctx, "pid"))
	require.NoError(t, err)
	require.NoError(t, syscall.Kill(pid, syscall.SIGKILL))
	<-short.Done()
	require.ErrorContains(t, short.Err(), "shop.Cart: ")

	full, cancel := context.WithTimeout(ctx, 200*time.Millisecond)
	defer cancel()
	_, err = carts.With(yr.InvokeOptions{CPU: 4000}).Create(full, "never")
	require.ErrorIs(t, err, context.DeadlineExceeded)
}

// A front door makes and finds instances for as long as its node lives.
func TestHandlesThatNobodyHasCostNothing(t *testing.T) {
	c, client := begin(t)
	ctx := soon(t)
	_, err := client.Class("shop", "Cart").With(yr.InvokeOptions{Name: "cart", Concurrency: 8}).Create(ctx, "Ada")
	require.NoError(t, err)
	gate := filepath.Join(t.TempDir(), "gate")
	waits := func() *yr.Ref {
		cart, err := client.Instance(ctx, "cart")
		require.NoError(t, err)
		return cart.Call(ctx, "wait", gate)
	}()
	for range 100 {
		for range 20 {
			cart, err := client.Instance(ctx, "cart")
			require.NoError(t, err)
			require.NoError(t, cart.Call(ctx, "pid").Wait(ctx))
		}
		runtime.GC()
	}
	require.Less(t, yr.Numbers(client), uint32(1000))
	child := c.Child()
	require.NoError(t, syscall.Kill(child, syscall.SIGKILL))
	c.Restarted(child)
	require.NoError(t, os.WriteFile(gate, nil, 0o600))
	require.NoError(t, waits.Wait(ctx), "a call whose handle is gone goes on")
}

func TestFunctionsThatNobodyHasGiveTheirNumbersBack(t *testing.T) {
	c, client := begin(t)
	ctx := soon(t)
	kept := client.Function("shop", "kind")
	require.NoError(t, kept.Call(ctx, 1).Wait(ctx))
	for i := range 800 {
		require.NoError(t, yr.Define(client.Function("shop", fmt.Sprint("unused", i))))
		if i%50 == 0 {
			runtime.GC()
		}
	}
	require.Less(t, yr.Numbers(client), uint32(400))
	require.NoError(t, client.Function("shop", "echo").Call(ctx, 1).Wait(ctx), "it has a reused number")
	child := c.Child()
	require.NoError(t, syscall.Kill(child, syscall.SIGKILL))
	c.Restarted(child)
	kind, err := yr.Get[string](ctx, kept.Call(ctx, 1))
	require.NoError(t, err)
	require.Equal(t, "int", kind)
}

func TestAClientOutlivesTheDaemon(t *testing.T) {
	c, client := begin(t)
	ctx := soon(t)
	cart, err := client.Class("shop", "Cart").Create(ctx, "Ada")
	require.NoError(t, err)
	_, err = yr.Get[int](ctx, cart.Call(ctx, "add", "pen"))
	require.NoError(t, err)
	small, err := client.Put(ctx, "small")
	require.NoError(t, err)
	large, err := client.Put(ctx, bytes.Repeat([]byte("x"), 1<<20))
	require.NoError(t, err)
	begun := filepath.Join(t.TempDir(), "begun")
	slow := client.Function("shop", "sleep").Call(ctx, 1, begun)
	harness.Eventually(t, "the call runs", func() (bool, string) {
		_, err := os.Stat(begun)
		return err == nil, "not yet"
	})

	child := c.Child()
	require.NoError(t, syscall.Kill(child, syscall.SIGKILL))
	during := client.Function("shop", "size").Call(ctx, large)
	c.Restarted(child)

	require.NoError(t, slow.Wait(ctx), "a call that ran goes on")
	n, err := yr.Get[int](ctx, during)
	require.NoError(t, err)
	require.Equal(t, 1<<20, n)
	items, err := yr.Get[[]string](ctx, cart.Call(ctx, "all"))
	require.NoError(t, err)
	require.Equal(t, []string{"pen"}, items)
	for _, ref := range []*yr.Ref{small, large} {
		_, err = yr.Get[int](ctx, client.Function("shop", "size").Call(ctx, ref))
		require.NoError(t, err)
	}
	back, err := yr.Get[[]byte](ctx, large)
	require.NoError(t, err)
	require.Len(t, back, 1<<20)
}
