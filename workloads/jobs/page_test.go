package jobs

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/durable"
	"yr/pkg/durable/engine"
	core "yr/pkg/yr"
	"yr/workloads/ownership"
)

// countedRecords counts the records that are read, and can keep a node from watching.
type countedRecords struct {
	durable.Store
	read     atomic.Int64
	isCutOff atomic.Bool
}

func (c *countedRecords) Get(ctx context.Context, key string) (durable.Record, bool, error) {
	c.read.Add(1)
	return c.Store.Get(ctx, key)
}

func (c *countedRecords) Range(ctx context.Context, from, to string, limit int) (durable.Page, error) {
	page, err := c.Store.Range(ctx, from, to, limit)
	c.read.Add(int64(len(page.Records)))
	return page, err
}

func (c *countedRecords) Watch(ctx context.Context, prefix string, after durable.Revision) (<-chan durable.Changes, error) {
	if c.isCutOff.Load() {
		return nil, durable.ErrUnavailable
	}
	return c.Store.Watch(ctx, prefix, after)
}

func withIndex(t *testing.T) (*Jobs, *countedRecords) {
	memory := engine.NewMemory()
	require.NoError(t, memory.Open(t.Context()))
	records := &countedRecords{Store: memory}
	js := New(Options{Member: ownership.New(ownership.Options{Records: records})})
	js.opening.Go(func() { js.list.Run(t.Context()) })
	t.Cleanup(func() {
		js.opening.Wait()
		require.NoError(t, memory.Close(context.Background()))
	})
	return js, records
}

// put writes a job as any release does, without knowing of the index.
func put(t *testing.T, records durable.Store, v core.SubmissionView) durable.Lease {
	lease, err := records.Grant(t.Context(), retention)
	require.NoError(t, err)
	write := durable.Write{Key: stateKey(v.Tenant, v.ID), Value: encode(v), Lease: lease}
	_, err = records.Apply(t.Context(), durable.Txn{Do: []durable.Write{write}})
	require.NoError(t, err)
	return lease
}

func oneOf[T any](r *rand.Rand, values ...T) T { return values[r.IntN(len(values))] }

func TestAPageHasEveryEarlierChangeAndReadsOnlyItsJobs(t *testing.T) {
	js, records := withIndex(t)
	r := rand.New(rand.NewPCG(1, 2))
	model, leases := map[string]core.SubmissionView{}, map[string]durable.Lease{}
	const unlisted = 100 // changes before the first list
	for step := range 600 {
		v := core.SubmissionView{
			Submission: core.Submission{ID: fmt.Sprint("j", r.IntN(30)), Tenant: oneOf[core.Tenant](r, "shop", "shop2")},
			State:      oneOf(r, core.SubmissionRunning, core.SubmissionFailed),
			Node:       oneOf[core.Node](r, "", "a", "b"), Submitted: time.Unix(r.Int64N(20), 0).UTC(),
		}
		if step%200 == 199 { // too large for a watch
			v.Reason = strings.Repeat("x", durable.MaxInline)
		}
		if key := stateKey(v.Tenant, v.ID); leases[key] != 0 && step%4 == 0 {
			require.NoError(t, records.Revoke(t.Context(), leases[key]))
			delete(model, key)
		} else {
			model[key], leases[key] = v, put(t, records, v)
		}
		if step%2 == 0 {
			_, err := durable.Put(t.Context(), records, "another/kind", nil)
			require.NoError(t, err)
		}
		if step < unlisted {
			continue
		}
		f := Filter{oneOf(r, "", v.Tenant), oneOf(r, "", v.State), oneOf[core.Node](r, "", "a")}
		want := slices.DeleteFunc(slices.Collect(maps.Values(model)), func(v core.SubmissionView) bool {
			return cmp.Or(f.Tenant, v.Tenant) != v.Tenant || cmp.Or(f.State, v.State) != v.State || cmp.Or(f.Node, v.Node) != v.Node
		})
		slices.SortFunc(want, func(a, b core.SubmissionView) int {
			return cmp.Or(b.Submitted.Compare(a.Submitted), cmp.Compare(a.Tenant, b.Tenant), cmp.Compare(a.ID, b.ID))
		})
		offset, before := r.IntN(8), records.read.Load()
		page, total, err := js.Page(t.Context(), f, offset, 5)
		require.NoError(t, err)
		require.Len(t, want, total)
		require.Equal(t, want[min(offset, total):min(offset+5, total)], page)
		if step > unlisted {
			require.LessOrEqual(t, records.read.Load()-before, int64(5+2), "the page, and a large job for each watch")
		}
	}
}

func TestAnIndexThatHasFallenOutOfHistoryIsLoadedAgain(t *testing.T) {
	js, records := withIndex(t)
	records.isCutOff.Store(true)
	_, total, err := js.Page(t.Context(), Filter{}, 0, 10)
	require.NoError(t, err)
	require.Zero(t, total)

	put(t, records, core.SubmissionView{Submission: core.Submission{ID: "missed"}, State: core.SubmissionFailed})
	_, _, err = js.Page(t.Context(), Filter{}, 0, 10)
	require.Error(t, err, "an outdated list is no answer")
	for range 3 * (32 << 20) / durable.MaxInline { // three generations of history
		_, err := durable.Put(t.Context(), records, "another/kind", make([]byte, durable.MaxInline))
		require.NoError(t, err)
	}
	records.isCutOff.Store(false)
	page, _, err := js.Page(t.Context(), Filter{}, 0, 10)
	require.NoError(t, err)
	require.Equal(t, "missed", page[0].ID)
	require.EqualValues(t, 2, records.read.Load(), "for the index and for the page")
}
