package audit

import (
	"context"
	"errors"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/stretchr/testify/require"

	"yr/pkg/durable"
	"yr/pkg/durable/engine"
	"yr/pkg/tokens"
	"yr/pkg/yr"
)

type flaky struct {
	durable.Store
	down    atomic.Bool
	scanned atomic.Int64
}

func (f *flaky) Range(ctx context.Context, from, to string, limit int) (durable.Page, error) {
	page, err := f.Store.Range(ctx, from, to, limit)
	f.scanned.Add(int64(len(page.Records)))
	return page, err
}

func (f *flaky) Apply(ctx context.Context, t durable.Txn) (durable.Result, error) {
	if f.down.Load() {
		return durable.Result{}, errors.New("no leader")
	}
	return f.Store.Apply(ctx, t)
}

func open(t *testing.T, keep int) (*Log, *flaky) {
	records := &flaky{Store: memory(t)}
	l := New(Options{Records: records, Node: "n", Keep: keep})
	require.NoError(t, l.Open(t.Context()))
	t.Cleanup(func() { require.NoError(t, l.Close(context.Background())) })
	return l, records
}

func awaitPaths(t *testing.T, l *Log, tenant yr.Tenant, want string) {
	require.Eventually(t, func() bool {
		got := ""
		for page := (Page{Next: "0"}); page.Next != ""; {
			page, _ = l.Read(t.Context(), tenant, page.Next, 2)
			for _, e := range page.Items {
				got += e.Path
			}
		}
		return got == want
	}, time.Minute, time.Millisecond)
}

func TestTheNewestEntriesAreKeptAndReadFirst(t *testing.T) {
	l, _ := open(t, 5)
	for n := range 8 {
		l.Add(Entry{Path: strconv.Itoa(n), Tenant: []yr.Tenant{"even", "odd"}[n%2]})
	}
	awaitPaths(t, l, "", "76543")
	awaitPaths(t, l, "odd", "753")
}

func TestATenantPushesOutOnlyItsOwnEntries(t *testing.T) {
	l, _ := open(t, 5)
	l.Add(Entry{Path: "s", Tenant: "shop"})
	l.Add(Entry{Path: "a", Tenant: "lab", Role: tokens.Admin})
	for n := range 8 {
		l.Add(Entry{Path: strconv.Itoa(n), Tenant: "lab"})
	}
	awaitPaths(t, l, "", "765as")
}

func TestAPageDoesNotScanTheLog(t *testing.T) {
	l, records := open(t, 0)
	writes := []durable.Write{Entry{Path: "oldest", Tenant: "shop"}.Write()}
	for range 500 {
		writes = append(writes, Entry{Tenant: "lab"}.Write())
	}
	_, err := records.Apply(t.Context(), durable.Txn{Do: writes})
	require.NoError(t, err)
	awaitPaths(t, l, "shop", "oldest") // loads the index
	records.scanned.Store(0)
	awaitPaths(t, l, "shop", "oldest")
	page, err := l.Read(t.Context(), "", "", 2)
	require.NoError(t, err)
	require.Len(t, page.Items, 2)
	require.EqualValues(t, 3, records.scanned.Load())
}

func TestAnEntryWaitsForTheRecords(t *testing.T) {
	l, records := open(t, 0)
	records.down.Store(true)
	l.Add(Entry{Path: "late"})
	records.down.Store(false)
	awaitPaths(t, l, "", "late")
}

func TestEntriesThatFindNoRoomAreCounted(t *testing.T) {
	l := New(Options{Records: memory(t)})
	for range MaxWaiting {
		l.waiting <- pending{}
	}
	l.Add(Entry{})
	l.Add(Entry{})
	for range MaxWaiting {
		<-l.waiting
	}
	l.Add(Entry{})
	require.Contains(t, string((<-l.waiting).write.Value), `"lost":2`)
}

func TestLongTextIsCutBetweenCharacters(t *testing.T) {
	l, _ := open(t, 0)
	l.Add(Entry{Path: "x", Subject: strings.Repeat("ä", MaxText)})
	awaitPaths(t, l, "", "x")
	page, _ := l.Read(t.Context(), "", "", 1)
	subject := page.Items[0].Subject
	require.True(t, utf8.ValidString(subject) && len(subject) <= MaxText && strings.HasSuffix(subject, "ä..."), subject)
}

func memory(t testing.TB) *engine.Memory {
	records := engine.NewMemory()
	require.NoError(t, records.Open(t.Context()))
	t.Cleanup(func() { require.NoError(t, records.Close(context.Background())) })
	return records
}
