package tests

import (
	"context"
	"io"
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/sdk/go/yr"
	"yr/test/harness"
)

func TestFunctions(t *testing.T) {
	ctx, client := open(t, yr.Options{Socket: start(t).Session.Socket})
	add, fail := yr.Func2(client, Add), yr.Func1(client, Fail)

	t.Run("values arrive equal", func(t *testing.T) {
		order := Order{"pen", time.Unix(7, 8).UTC(), map[int]float32{1: 0.1}, &Order{Prices: map[int]float32{}}}
		require.Equal(t, order, get(t, yr.Func1(client, Echo).Call(ctx, order)))
		numbers, doubled := make([]float64, 100_000), make([]float64, 100_000)
		for i := range numbers {
			numbers[i], doubled[i] = float64(i)/2, float64(i)
		}
		two, err := yr.Put(ctx, client, 2.0)
		require.NoError(t, err)
		require.Equal(t, doubled, get(t, yr.Func2(client, Scale).CallWith(ctx, yr.Value(numbers), two)))
		require.Equal(t, "A", get(t, yr.Future[string]{Ref: client.FunctionIn(yr.Go, "", "Plain").Call(ctx, "a")}))
	})
	t.Run("references are arguments and results", func(t *testing.T) {
		three := add.Call(ctx, 1, 2)
		require.Equal(t, 6, get(t, add.CallWith(ctx, three, three)))
		sum := yr.Func2(client, Sum).Call(ctx, three, []yr.Future[int]{three, add.Call(ctx, 5, 5)})
		require.Equal(t, 16, get(t, get(t, sum)))
	})
	t.Run("a waiting function lends the node's only CPUs", func(t *testing.T) {
		require.Equal(t, 3, get(t, yr.Func1(client, Fibonacci).Call(ctx, 4)))
	})
	t.Run("errors and panics", func(t *testing.T) {
		var raised *yr.Exception
		for _, how := range []string{"nested", "error"} {
			err := fail.Call(ctx, how).Wait(ctx)
			require.ErrorIs(t, err, yr.UserException)
			require.ErrorIs(t, err, errSoldOut)
			require.NotErrorIs(t, err, io.EOF)
			require.ErrorAs(t, err, &raised)
		}
		require.Equal(t, "pens:\n\nsold out", raised.Message)
		require.ErrorAs(t, fail.Call(ctx, "panic").Wait(ctx), &raised)
		require.EqualError(t, raised, "panic: no pens")
		require.Contains(t, raised.Traceback, "program_test.go:")
		crash, behind := fail.Call(ctx, "goroutine"), add.Call(ctx, 1, 1)
		require.ErrorIs(t, crash.Wait(ctx), yr.WorkerLost)
		require.ErrorContains(t, crash.Wait(ctx), "in the background")
		require.Equal(t, 2, get(t, behind))
	})
	t.Run("mistakes are explained", func(t *testing.T) {
		untyped, early := client.FunctionIn(yr.Go, "", "Add"), yr.InvokeOptions{EnvVars: map[string]string{"OPEN_TOO_EARLY": "1"}}
		for text, ref := range map[string]*yr.Ref{
			"expected 2, got 1":                     untyped.Call(ctx, 1),
			"argument 2: value: a str does not fit": untyped.Call(ctx, 1, "2"),
			"argument 1: value: None does not fit":  untyped.Call(ctx, nil, 2),
			"pass it to yr.Register":                client.FunctionIn(yr.Go, "other", "Add").Call(ctx),
			"has not registered":                    yr.Func0(client, func(context.Context) (int, error) { return 0, nil }).Call(ctx).Ref,
			"balance of tests.Account would be":     yr.Func1(client, Secret).Call(ctx, Account{1}).Ref,
			"it is a generator":                     client.FunctionIn(yr.Go, "", "Count").Call(ctx, "", 1),
			"calls yr.Open before yr.Main":          untyped.With(early).Call(ctx, 1, 2),
		} {
			require.ErrorContains(t, ref.Wait(ctx), text)
		}
		require.ErrorContains(t, yr.SaveState(ctx), "only a method")
		require.Panics(t, func() { yr.Register(Add) })
		require.Panics(t, func() { yr.Main(func() {}) })
		_, err := yr.Open(ctx, yr.Options{Program: harness.Binary(t)})
		require.ErrorContains(t, err, "no Linux executable that calls yr.Main")
	})
	t.Run("retries follow a crash and an error", func(t *testing.T) {
		require.Equal(t, 3, get(t, yr.Func1(client, ThirdTime, yr.InvokeOptions{RetryTimes: 2}).Call(ctx, newJournal(t))))
	})
	t.Run("calls share a worker, and are canceled there", func(t *testing.T) {
		j, hold := newJournal(t), yr.Func2(client, Hold, yr.InvokeOptions{Concurrency: 2, MaxInstances: 1})
		short, cancel := context.WithCancel(ctx)
		canceled, other := hold.Call(short, j, 1), hold.Call(ctx, j, 1)
		require.NoError(t, j.await(ctx, "started", 2))
		cancel()
		require.ErrorIs(t, canceled.Wait(ctx), context.Canceled)
		require.NoError(t, j.await(ctx, "ended: context canceled", 1))
		j.note("proceed")
		require.Equal(t, pattern(1), get(t, other))
	})
	t.Run("a generator stays in its window, and ends with its loop", func(t *testing.T) {
		j := newJournal(t)
		for _, err := range yr.Range(ctx, yr.Func2(client, Count).Call(ctx, j, 1000)) {
			require.NoError(t, err)
			require.NoError(t, j.await(ctx, "yield", 64))
			break
		}
		require.NoError(t, j.await(ctx, "left", 1))
		require.Equal(t, 64, j.count("yield"))
	})
}

func TestInstances(t *testing.T) {
	c := start(t)
	ctx, client := open(t, yr.Options{Socket: c.Session.Socket})
	create := func(t *testing.T, o yr.InvokeOptions) (Journal, yr.Handle[Counter], yr.Remote1[int, int]) {
		j := newJournal(t)
		counter, err := yr.Create2(ctx, client, NewCounter, j, 10, o)
		require.NoError(t, err)
		t.Cleanup(func() {
			require.NoError(t, counter.Terminate(ctx))
			require.Equal(t, 1, j.count("shut down"))
		})
		return j, counter, yr.Method1(counter, (*Counter).Add)
	}

	t.Run("calls run in order, and outlive failures", func(t *testing.T) {
		_, counter, add := create(t, yr.InvokeOptions{})
		var sums []yr.Future[int]
		for range 2000 {
			sums = append(sums, add.Call(ctx, 1))
		}
		for i, sum := range sums {
			require.Equal(t, 11+i, get(t, sum))
		}
		for _, how := range []string{"error", "panic", "goexit"} {
			require.ErrorIs(t, yr.Method1(counter, (*Counter).Fail).Call(ctx, how).Wait(ctx), yr.UserException)
		}
		require.ErrorContains(t, counter.Call(ctx, "add").Wait(ctx), "no exported method")
		require.Equal(t, 2015, get(t, yr.Func2(client, AddTo).Call(ctx, counter, 5)))
	})
	t.Run("a constructor fails", func(t *testing.T) {
		_, err := yr.Create2(ctx, client, NewCounter, "", -1)
		require.ErrorIs(t, err, errSoldOut)
	})
	t.Run("a method's context ends with the caller's", func(t *testing.T) {
		j, counter, add := create(t, yr.InvokeOptions{})
		hold := yr.Method0(counter, (*Counter).Hold)
		short, cancel := context.WithCancel(ctx)
		held := hold.Call(short)
		require.NoError(t, j.await(ctx, "started", 1))
		cancel()
		require.ErrorIs(t, held.Wait(ctx), context.Canceled)
		short, cancel = context.WithTimeout(ctx, 20*time.Millisecond)
		defer cancel()
		require.ErrorIs(t, hold.Call(short).Wait(ctx), context.DeadlineExceeded)
		require.Equal(t, 11, get(t, add.Call(ctx, 1)))
	})
	t.Run("a detached instance restarts with its saved state", func(t *testing.T) {
		executable, _ := os.Executable()
		_, maker := open(t, yr.Options{Socket: c.Session.Socket, Program: executable})
		j := newJournal(t)
		_, err := yr.Create2(ctx, maker, NewCounter, j, 10, yr.InvokeOptions{Name: "kept", Detached: true, RecoverRetryTimes: 2})
		require.NoError(t, err)
		require.NoError(t, maker.Close())
		counter, err := yr.Find[Counter](ctx, client, "kept")
		require.NoError(t, err)
		add := yr.Method1(counter, (*Counter).Add)
		require.Zero(t, get(t, add.Call(ctx, -10)))
		for restarts, size := range []int{1, 20 << 20} {
			pid := get(t, yr.Method1(counter, (*Counter).Save).Call(ctx, size))
			require.Equal(t, 1, get(t, add.Call(ctx, 1)))
			require.NoError(t, syscall.Kill(pid, syscall.SIGKILL))
			require.NoError(t, j.await(ctx, "constructed", restarts+2))
			require.Zero(t, get(t, add.Call(ctx, 0)))
			require.Equal(t, size, get(t, yr.Method0(counter, (*Counter).Size).Call(ctx)))
		}
	})
}
