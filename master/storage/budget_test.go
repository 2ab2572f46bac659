package storage

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/durable"
	"yr/pkg/durable/engine"
	"yr/pkg/share"
	"yr/pkg/space"
	"yr/pkg/yr"
)

const mib = 1 << 20

// newBudget has a disk with a reserve of 100 MiB.
func newBudget(t testing.TB, free int64) *Budget {
	disk := space.New(space.Options{Node: "m1", Dir: "/data", Reserve: 100 * mib, Measure: func() (int64, int64) { return free, 1 << 40 }})
	disk.Measure()
	t.Cleanup(func() { _ = disk.Close(t.Context()) })
	b := New(disk)
	b.Recount()()
	return b
}

func openGroup(t testing.TB, dir string, b durable.Budget) *engine.Group {
	g := engine.New(engine.Options{Dir: dir, Node: "m1", Bootstrap: true, Budget: b})
	require.NoError(t, g.Open(t.Context()))
	t.Cleanup(func() { _ = g.Close(context.Background()) })
	return g
}

func put(key string, size int) durable.Txn {
	return durable.Txn{Do: []durable.Write{{Key: key, Value: make([]byte, size)}}}
}

func nothingStored(string) int64 { return 0 }

func TestKindsOwnersAndRefusals(t *testing.T) {
	full := newBudget(t, mib)
	for _, row := range []struct {
		key, kind, owner string
		refused          refusal
	}{
		{"keys/heads/00a/page", Keys, "default", always},
		{"keys/values/00a/a~40b~24page", Keys, "a@b", always},
		{"keys/heads/00a/shop~00~24checkpoint~2f1", Keys, "shop", always},
		{"keys/chunks/ABC.shop.eu/3", Keys, "shop.eu", always},
		{"keys/chunks/ABC/3", Keys, "", always},
		{"keys/uploads/ABC.shop", Keys, "shop", never},
		{"tasks/x/inv-0000002affff/child/inv-0000002bffff", Tasks, "inv-0000002a", never},
		{"tasks/code/ver-1", Tasks, "ver-1", never},
		{"tasks/projects/inv-entories1", Tasks, "", never},
		{"actors/states/Cart@shop\x1fada\x1f01", Actors, "Cart@shop", always},
		{"actors/heads/Cart\x1fada\x1f", Actors, "Cart", onCreation},
		{"services/turns/sn:cn:yrk:shop:function:0@a@b:1/5/c", Services, "shop", always},
		{"services/results/1", Services, "", never},
		{"jobs/states/shop/1", Jobs, "shop", onCreation},
		{"programs/a%2Fb/key", Programs, "a/b", always},
		{"tokens/valid/1", Cluster, "", never},
	} {
		require.Equal(t, accountKey{row.kind, row.owner}, accountOf(row.key), row.key)
		txn := put(row.key, 1)
		require.Equal(t, row.refused == always, full.Admit(txn, nothingStored) != nil, row.key)
		txn.If = []durable.Condition{{Key: row.key}}
		require.Equal(t, row.refused != never, full.Admit(txn, nothingStored) != nil, row.key)
		txn.Do = []durable.Write{{Key: row.key, Delete: true}}
		require.NoError(t, full.Admit(txn, nothingStored), row.key)
	}
}

func TestARefusalNamesTheDiskAndTheLargestKindsButNoTenant(t *testing.T) {
	b := newBudget(t, mib)
	b.Count("programs/secret/a", 5*mib, 1)
	b.Count("keys/heads/000/a", 7*mib, 1)
	err := b.AdmitTenant("shop", 0)
	require.True(t, durable.IsRefusal(err))
	require.ErrorContains(t, err, "/data on node m1 has 1MiB")
	require.ErrorContains(t, err, "keys 7MiB, programs 5MiB")
	require.NotContains(t, err.Error(), "secret")
}

func TestTheCountsMatchTheRecordsAcrossRestarts(t *testing.T) {
	dir, ctx, random := t.TempDir(), t.Context(), rand.New(rand.NewPCG(1, 2))
	for range 3 {
		b := newBudget(t, 1<<40)
		g := openGroup(t, dir, b)
		lease, err := g.Grant(ctx, time.Hour)
		require.NoError(t, err)
		for range 40 {
			size := []int{0, 10, 5000, durable.MaxInline + 1}[random.IntN(4)]
			txn := put(fmt.Sprintf("programs/t%d/%d", random.IntN(3), random.IntN(8)), size)
			switch random.IntN(4) {
			case 0:
				txn.Do[0].Value, txn.Do[0].Delete = nil, true
			case 1:
				txn.Do[0].Lease = lease
			}
			_, err := g.Apply(ctx, txn)
			require.NoError(t, err)
		}
		require.NoError(t, g.Revoke(ctx, lease))
		require.Eventually(t, func() bool { _, complete := b.Usage(); return complete }, time.Minute, time.Millisecond)

		fresh := newBudget(t, 0)
		for r, err := range durable.All(ctx, g, "programs/") {
			require.NoError(t, err)
			fresh.Count(r.Key, int64(len(r.Key))+r.Size, 1)
		}
		want, _ := fresh.Usage()
		got, _ := b.Usage()
		require.Equal(t, want, got)
		// A backup flushes the tables, so the next start counts them instead of replaying the log.
		require.NoError(t, g.Backup(ctx, func(int64) (io.Writer, error) { return io.Discard, nil }))
		require.NoError(t, g.Close(ctx))
	}
}

func TestAQuotaRefusesOnlyTheGrowthOfItsTenant(t *testing.T) {
	b := newBudget(t, 1<<40)
	b.sources.Store(&Sources{Quotas: func() map[yr.Tenant]int64 { return map[yr.Tenant]int64{"shop": mib} }})
	g := openGroup(t, t.TempDir(), b)
	apply := func(txn durable.Txn) error {
		_, err := g.Apply(t.Context(), txn)
		return err
	}
	require.NoError(t, apply(put("programs/shop/a", 900_000)))
	require.ErrorContains(t, apply(put("programs/shop/b", 200_000)), "tenant shop has the quota max_stored_mb=1")
	require.NoError(t, apply(put("programs/other/b", 2*mib)))
	require.NoError(t, apply(put("programs/shop/a", 950_000)), "only the difference counts")

	urgent := put("programs/shop/b", 200_000)
	urgent.UseReserve = true
	require.NoError(t, apply(urgent))
	require.Error(t, b.AdmitTenant("shop", 0))
	require.NoError(t, apply(put("programs/shop/b", 190_000)), "a tenant over its quota can shrink")
	require.NoError(t, durable.Delete(t.Context(), g, "programs/shop/a"))
	require.NoError(t, apply(put("programs/shop/c", 200_000)))
}

func TestOtherVotersAndIndirectOwners(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var free atomic.Int64 // negative: the voter is down
		free.Store(120 * mib)
		b := newBudget(t, 1<<40)
		go b.Run(t.Context(), Sources{
			Voters: func() []string { return []string{"hanging", "old", "m3"} },
			Quotas: func() map[yr.Tenant]int64 { return nil },
			DiskOf: func(ctx context.Context, address string) (*yr.Disk, error) {
				switch {
				case address == "hanging":
					<-ctx.Done()
				case address == "m3" && free.Load() < 0:
					return nil, errors.New("down")
				case address == "m3":
					return &yr.Disk{Node: "m3", Free: free.Load(), Reserve: 100 * mib}, nil
				}
				return nil, ctx.Err()
			},
			Resolvers: map[string]Resolver{Actors: func(context.Context, []string) (map[string]yr.Tenant, error) {
				return map[string]yr.Tenant{"Cart": "shop"}, nil
			}},
		})
		for synctest.Wait(); b.AdmitTenant("", 100_000) == nil; synctest.Wait() {
			require.Greater(t, free.Add(-300_000), int64(95*mib), "a fast writer does not outrun the polls")
		}
		require.ErrorContains(t, b.AdmitTenant("", 100_000), "node m3")

		b.Count("actors/states/Cart\x1fada", 50, 1)
		free.Store(-1)
		time.Sleep(2 * pollInterval)
		require.NoError(t, b.AdmitTenant("", 100_000))
		used, _, _ := b.bytesOf("shop")
		require.EqualValues(t, 50, used)
	})
}

// BenchmarkAdmitAndCount measures what the budget adds to a write of a new key.
func BenchmarkAdmitAndCount(b *testing.B) {
	budget, txn := newBudget(b, 1<<40), put("keys/heads/00a/shop~24page", 128)
	b.ReportAllocs()
	for b.Loop() {
		_ = budget.Admit(txn, nothingStored)
		budget.Count(txn.Do[0].Key, 128, 1)
	}
}

func TestATenantWithoutAQuotaHasHalfOfTheRecords(t *testing.T) {
	b, byDefault := newBudget(t, 140*mib), true // 40 MiB are left beside the 60 below
	b.sources.Store(&Sources{
		Quotas: func() map[yr.Tenant]int64 { return nil }, Shares: &share.Shares{ByDefault: func() bool { return byDefault }},
	})
	upload := share.ChargeKey(share.Upload, "lab", 7, 20*mib)
	b.Count("programs/lab/a", 20*mib, 1)
	b.Count("logs/services/lab/f/1", 20*mib, 1)
	b.Count("packages/chunks/7/0", 20*mib, 1)
	b.Count(upload, 0, 1)
	require.Equal(t, []yr.StoredQuota{{Tenant: "lab", Used: 60 * mib, Limit: 50 * mib}}, b.Quotas())
	require.ErrorContains(t, b.Admit(put("programs/lab/b", 1), nothingStored), "tenant lab has the default share max_stored_mb=50")
	require.NoError(t, b.Admit(put("logs/services/lab/f/2", 1), nothingStored), "running work keeps its output")
	require.NoError(t, b.AdmitTenant("shop", 29*mib))
	require.NoError(t, b.AdmitTenant(yr.DefaultTenant, 35*mib))
	byDefault = false
	require.NoError(t, b.AdmitTenant("lab", mib))
	byDefault = true
	b.Count(upload, 0, -1)
	require.NoError(t, b.AdmitTenant("lab", mib))
}
