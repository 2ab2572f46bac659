package yr_test

import (
	"context"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/sdk/go/yr"
	"yr/test/harness"
)

func TestResourceGroups(t *testing.T) {
	c, client := begin(t) // 4 cores
	ctx := soon(t)
	two := yr.ResourceGroup{Name: "two", Strategy: yr.StrictPack, Bundles: []yr.Bundle{{CPU: 1500, Memory: 1024}, {CPU: 1500, Memory: 1024}}}
	require.NoError(t, client.CreateResourceGroup(ctx, two))
	require.ErrorIs(t, client.CreateResourceGroup(ctx, two), yr.InstanceDuplicated)
	require.ErrorIs(t, client.CreateResourceGroup(ctx, yr.ResourceGroup{Name: "empty"}), yr.ParamInvalid)

	in := yr.InvokeOptions{CPU: 1500, ResourceGroup: "two", ResourceGroupBundle: 2}
	cart, err := client.Class("shop", "Cart").With(in).Create(ctx, "Ada")
	require.NoError(t, err)
	child := c.Child()
	require.NoError(t, syscall.Kill(child, syscall.SIGKILL))
	c.Restarted(child)
	n, err := yr.Get[int](ctx, cart.Call(ctx, "add", "pen"))
	require.NoError(t, err)
	require.Equal(t, 1, n)
	_, err = yr.Get[int](ctx, client.Function("shop", "total").With(yr.InvokeOptions{CPU: 1500, ResourceGroup: "two"}).Call(ctx, []int{1}))
	require.NoError(t, err, "the other bundle has room")

	full, cancel := context.WithTimeout(ctx, 100*time.Millisecond)
	defer cancel()
	more := yr.ResourceGroup{Name: "more", Bundles: []yr.Bundle{{CPU: 2000}}}
	require.ErrorIs(t, client.CreateResourceGroup(full, more), context.DeadlineExceeded)
	require.NoError(t, client.RemoveResourceGroup(ctx, "two"))
	require.ErrorIs(t, cart.Call(ctx, "all").Wait(ctx), yr.InstanceExited)
	harness.Eventually(t, "the group that nobody waited for is gone", func() (bool, string) {
		err := client.CreateResourceGroup(ctx, more)
		return err == nil, "" // an error means that the name is still taken
	})
}

func TestOptions(t *testing.T) {
	c, client := begin(t)
	ctx := soon(t)
	trace, err := yr.Get[string](ctx, client.Function("shop", "trace").Call(yr.WithTrace(ctx, "00-ab-cd-01")))
	require.NoError(t, err)
	require.Equal(t, "00-ab-cd-01", trace)
	_, err = yr.Get[string](ctx, client.Function("shop", "trace").With(yr.InvokeOptions{Registered: "sn:cn:yrk:default:function:0-shop-nobody:$latest"}).Call(ctx))
	require.ErrorIs(t, err, yr.FunctionNotFound)

	other, err := yr.Open(ctx, yr.Options{Socket: c.Session.Socket})
	require.NoError(t, err)
	_, err = other.Class("collections", "Counter").With(yr.InvokeOptions{Name: "stays", Detached: true}).Create(ctx, "banana")
	require.NoError(t, err)
	require.NoError(t, other.Close())
	found, err := client.Instance(ctx, "stays")
	require.NoError(t, err)
	n, err := yr.Get[int](ctx, found.Call(ctx, "__len__"))
	require.NoError(t, err)
	require.Equal(t, 3, n)
	require.NoError(t, found.Terminate(ctx))
}
