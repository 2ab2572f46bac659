package records_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"yr/sdk/go/records"
	"yr/sdk/go/yr"
	"yr/test/harness"
)

func open(t *testing.T, c *harness.Cluster, tenant string) *records.Client {
	t.Helper()
	client, err := yr.Open(t.Context(), yr.Options{Socket: c.Session.Socket, Tenant: tenant})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, client.Close()) })
	return client.Records()
}

func TestRecords(t *testing.T) {
	c := harness.Start(t)
	rs := open(t, c, "")
	ctx, cancel := context.WithTimeout(t.Context(), harness.Patience)
	defer cancel()

	t.Run("what was written is read, until it is deleted", func(t *testing.T) {
		_, err := rs.Get(ctx, "a")
		require.ErrorIs(t, err, records.ErrNotFound)
		at, err := rs.Put(ctx, "a", []byte("one"))
		require.NoError(t, err)
		r, err := rs.Get(ctx, "a")
		require.NoError(t, err)
		require.Equal(t, records.Record{Key: "a", Value: []byte("one"), Size: 3, Revision: at, Created: at}, r)
		large := bytes.Repeat([]byte("x"), records.MaxValue)
		_, err = rs.Put(ctx, "a", large)
		require.NoError(t, err)
		r, err = rs.Get(ctx, "a")
		require.NoError(t, err)
		require.True(t, bytes.Equal(large, r.Value))
		require.NoError(t, rs.Delete(ctx, "a"))
		require.NoError(t, rs.Delete(ctx, "a"))
		_, err = rs.Get(ctx, "a")
		require.ErrorIs(t, err, records.ErrNotFound)
	})

	t.Run("nobody's change is lost", func(t *testing.T) {
		var all errgroup.Group
		const writers, each = 8, 25
		for range writers {
			all.Go(func() error {
				for done := 0; done < each; {
					r, err := rs.Get(ctx, "counter")
					if err != nil && !errors.Is(err, records.ErrNotFound) {
						return err
					}
					n, _ := strconv.Atoi(string(r.Value))
					_, err = rs.Put(ctx, "counter", []byte(strconv.Itoa(n+1)), records.At(r.Revision))
					switch {
					case err == nil:
						done++
					case !errors.Is(err, records.ErrChanged):
						return err
					}
				}
				return nil
			})
		}
		require.NoError(t, all.Wait())
		r, err := rs.Get(ctx, "counter")
		require.NoError(t, err)
		require.Equal(t, strconv.Itoa(writers*each), string(r.Value))
	})

	t.Run("a transaction is done whole or not at all", func(t *testing.T) {
		at, err := rs.Put(ctx, "from", []byte("10"))
		require.NoError(t, err)
		move := records.Txn{
			If: []records.Condition{{Key: "from", Revision: at}, {Key: "to"}},
			Do: []records.Write{{Key: "from", Delete: true}, {Key: "to", Value: []byte("10")}},
		}
		done, err := rs.Apply(ctx, move)
		require.NoError(t, err)
		require.True(t, done.Held)
		again, err := rs.Apply(ctx, move)
		require.NoError(t, err)
		require.False(t, again.Held)
		require.Len(t, again.Met, 2)
		require.Equal(t, done.Revision, again.Met[1].Revision)
	})

	t.Run("lists are whole", func(t *testing.T) {
		var txn records.Txn
		for i := range 1000 {
			txn.Do = append(txn.Do, records.Write{Key: fmt.Sprintf("list/%04d", i), Value: []byte{1}})
		}
		_, err := rs.Apply(ctx, txn)
		require.NoError(t, err)
		_, err = rs.Put(ctx, "list/last", nil)
		require.NoError(t, err)
		n := 0
		for r, err := range rs.List(ctx, "list/") {
			require.NoError(t, err)
			if n < 1000 {
				require.Equal(t, txn.Do[n].Key, r.Key)
			}
			n++
		}
		require.Equal(t, 1001, n)
	})

	t.Run("a lease ends with what was written under it", func(t *testing.T) {
		lease, err := rs.Grant(ctx, time.Minute)
		require.NoError(t, err)
		_, err = rs.Put(ctx, "lock", nil, records.At(0), records.Under(lease))
		require.NoError(t, err)
		_, err = rs.Put(ctx, "lock", nil, records.At(0))
		require.ErrorIs(t, err, records.ErrChanged)
		require.NoError(t, rs.Renew(ctx, lease))
		require.NoError(t, rs.Revoke(ctx, lease))
		_, err = rs.Get(ctx, "lock")
		require.ErrorIs(t, err, records.ErrNotFound)
		require.ErrorIs(t, rs.Renew(ctx, lease), records.ErrLeaseGone)
		_, err = rs.Put(ctx, "lock", nil, records.Under(lease))
		require.ErrorIs(t, err, records.ErrLeaseGone)
	})

	t.Run("tenants do not meet", func(t *testing.T) {
		_, err := rs.Put(ctx, "mine", []byte("1"))
		require.NoError(t, err)
		for r, err := range open(t, c, "shop/a").List(ctx, "") {
			t.Errorf("a tenant that wrote nothing has %v, %v", r, err)
		}
	})

	t.Run("what cannot be is refused", func(t *testing.T) {
		for _, key := range []string{"", string(make([]byte, 1025))} {
			_, err := rs.Put(ctx, key, nil)
			require.ErrorIs(t, err, yr.ParamInvalid)
		}
		for _, size := range []int{records.MaxValue + 1, 20 << 20} {
			_, err := rs.Put(ctx, "large", make([]byte, size))
			require.ErrorIs(t, err, yr.ParamInvalid)
		}
		_, err := rs.Put(ctx, "short", nil, records.TTL(-time.Second))
		require.ErrorIs(t, err, yr.ParamInvalid)
		over, cancel := context.WithCancel(ctx)
		cancel()
		_, err = rs.Put(over, "over", nil)
		require.ErrorIs(t, err, context.Canceled)
		require.NotErrorIs(t, err, records.ErrUnknown)
	})
}

func TestAWatchMissesNothing(t *testing.T) {
	c := harness.Start(t)
	rs := open(t, c, "")
	ctx, cancel := context.WithTimeout(t.Context(), harness.Patience)
	defer cancel()
	page, err := rs.Range(ctx, "jobs/", "jobs0", 0)
	require.NoError(t, err)

	const writes = 600
	half := make(chan struct{})
	put := func(key string) (err error) { // again, if the daemon dies meanwhile
		for err = records.ErrUnknown; errors.Is(err, records.ErrUnknown); {
			_, err = rs.Put(ctx, key, []byte(key))
		}
		return err
	}
	var writer errgroup.Group
	writer.Go(func() error {
		for i := range writes {
			if i == writes/2 {
				<-half
			}
			if err := errors.Join(put("jobs/"+strconv.Itoa(i)), put("others")); err != nil {
				return err
			}
		}
		return rs.Delete(ctx, "jobs/0")
	})
	seen := 0
	for change, err := range rs.Watch(ctx, "jobs/", page.Revision) {
		require.NoError(t, err)
		if change.Deleted {
			require.Equal(t, "jobs/0", change.Key)
			break
		}
		if change.Key == "jobs/"+strconv.Itoa(seen-1) && change.Revision != change.Created {
			continue // it was written again
		}
		require.Equal(t, "jobs/"+strconv.Itoa(seen), change.Key)
		require.Equal(t, change.Key, string(change.Value))
		if seen++; seen == writes/2 {
			child := c.Child()
			require.NoError(t, syscall.Kill(child, syscall.SIGKILL))
			close(half)
			c.Restarted(child)
		}
	}
	require.Equal(t, writes, seen)
	require.NoError(t, writer.Wait())

	short, stop := context.WithTimeout(ctx, 50*time.Millisecond)
	defer stop()
	for _, err := range rs.Watch(short, "quiet/", page.Revision) {
		require.ErrorIs(t, err, context.DeadlineExceeded)
	}
}
