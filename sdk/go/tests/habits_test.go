package tests

import (
	"context"
	"fmt"
	"iter"
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/sdk/go/yr"
)

// Unwind notes its start and its deferred call. That waits for the test, so a kill without a grace period would show.
func Unwind(ctx context.Context, j Journal) error {
	defer func() {
		j.note(fmt.Sprint("ended: ", ctx.Err() != nil))
		_ = j.await(context.WithoutCancel(ctx), "proceed", 1)
		j.note("cleaned up")
	}()
	_ = os.WriteFile(string(j)+".pid", fmt.Append(nil, os.Getpid()), 0o600)
	j.note("started")
	<-ctx.Done()
	return ctx.Err()
}

func Die(context.Context) error {
	os.Exit(3)
	return nil
}

// Till stands for a struct with a database pool.
type Till struct{ prices map[string]int }

var till = &Till{map[string]int{"pen": 3}}

func (t *Till) Price(_ context.Context, item string) (int, error) { return t.prices[item], nil }
func (t Till) Check(_ context.Context, item string) error {
	if t.prices[item] == 0 {
		return errSoldOut
	}
	return nil
}

func (c *Counter) Reset(context.Context) error {
	c.N = 0
	return nil
}

func TestACanceledFunctionRunsItsDeferredCalls(t *testing.T) {
	ctx, client := open(t, yr.Options{Socket: start(t).Session.Socket})
	patient := yr.InvokeOptions{Grace: time.Minute, MaxInstances: 1}
	begin := func(t *testing.T, o yr.InvokeOptions) (Journal, yr.Future[struct{}], context.CancelFunc) {
		request, cancel := context.WithCancel(ctx)
		j := newJournal(t)
		call := yr.Proc1(client, Unwind, o).Call(request, j)
		require.NoError(t, j.await(ctx, "started", 1))
		return j, call, cancel
	}

	t.Run("the caller does not wait for them, and the next call runs", func(t *testing.T) {
		j, call, cancel := begin(t, patient)
		behind := yr.Func2(client, Add, patient).Call(ctx, 1, 2)
		cancel()
		require.ErrorIs(t, call.Wait(ctx), context.Canceled)
		require.NoError(t, j.await(ctx, "ended: true", 1))
		j.note("proceed")
		require.NoError(t, j.await(ctx, "cleaned up", 1))
		require.Equal(t, 3, get(t, behind))
	})
	t.Run("after a deadline", func(t *testing.T) {
		j := newJournal(t)
		for limit := 100 * time.Millisecond; j.count("started") == 0; limit *= 2 { // until the worker starts in time
			request, cancel := context.WithTimeout(ctx, limit)
			require.ErrorIs(t, yr.Proc1(client, Unwind, patient).Call(request, j).Wait(ctx), context.DeadlineExceeded)
			cancel()
		}
		j.note("proceed")
		require.NoError(t, j.await(ctx, "cleaned up", 1))
	})
	t.Run("a function that does not return is killed after its grace", func(t *testing.T) {
		j, _, cancel := begin(t, yr.InvokeOptions{Grace: 200 * time.Millisecond})
		text, _ := os.ReadFile(string(j) + ".pid")
		var pid int
		_, err := fmt.Sscan(string(text), &pid)
		require.NoError(t, err)
		cancel()
		require.Eventually(t, func() bool { return syscall.Kill(pid, 0) != nil }, time.Minute, 5*time.Millisecond)
		require.Zero(t, j.count("cleaned up"))
	})
}

func TestHabits(t *testing.T) {
	ctx, client := open(t, yr.Options{Socket: start(t).Session.Socket})

	t.Run("a registered struct's methods run on the worker's receiver", func(t *testing.T) {
		var none *Till
		require.Equal(t, 3, get(t, yr.Func1(client, none.Price).Call(ctx, "pen")))
		require.NoError(t, yr.Proc1(client, till.Check).Call(ctx, "pen").Wait(ctx))
		require.ErrorIs(t, yr.Proc1(client, till.Check).Call(ctx, "ink").Wait(ctx), errSoldOut)
		for _, name := range []string{"Price", "Till.Price"} {
			require.Equal(t, 3, get(t, yr.Future[int]{Ref: client.FunctionIn(yr.Go, "", name).Call(ctx, "pen")}))
		}
		require.ErrorContains(t, yr.Proc0(client, new(Counter).Reset).Call(ctx).Wait(ctx), "pass it to yr.Register")
	})
	t.Run("a method may return only an error", func(t *testing.T) {
		counter, err := yr.Create2(ctx, client, NewCounter, newJournal(t), 10)
		require.NoError(t, err)
		get(t, yr.MethodProc0(counter, (*Counter).Reset).Call(ctx))
		require.Equal(t, 1, get(t, yr.Method1(counter, (*Counter).Add).Call(ctx, 1)))
	})
	t.Run("a zero Future is an error", func(t *testing.T) {
		var zero yr.Future[int]
		<-zero.Done()
		zero.Release()
		require.Equal(t, "<nil>", zero.String())
		_, viewErr := zero.View(ctx)
		_, getErr := zero.Get(ctx)
		all := []error{
			viewErr, getErr, yr.Func2(client, Add).CallWith(ctx, zero, yr.Value(1)).Wait(ctx),
			yr.Method1(yr.Handle[Counter]{}, (*Counter).Add).Call(ctx, 1).Wait(ctx),
		}
		for _, err := range yr.Range(ctx, yr.Future[iter.Seq2[int, error]]{}) {
			all = append(all, err)
		}
		require.Len(t, all, 5)
		for _, err := range all {
			require.ErrorIs(t, err, yr.ParamInvalid)
		}
	})
	t.Run("messages name Go's options", func(t *testing.T) {
		require.ErrorContains(t, yr.Proc0(client, Die).Call(ctx).Wait(ctx), "set RetryTimes if")
		counter, err := yr.Create2(ctx, client, NewCounter, newJournal(t), 10)
		require.NoError(t, err)
		require.ErrorContains(t, counter.Call(ctx, "Fail", "goroutine").Wait(ctx), "set RecoverRetryTimes to")
	})
}
