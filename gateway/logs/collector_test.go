package logs

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/durable"
	"yr/pkg/durable/engine"
	"yr/pkg/session"
	"yr/pkg/yr"
)

// collected is a collector with one instance of a service.
type collected struct {
	*Collector
	t    *testing.T
	file *os.File
}

func withCollector(t *testing.T, test func(*testing.T, *collected)) {
	synctest.Test(t, func(t *testing.T) {
		records, dir := engine.NewMemory(), t.TempDir()
		require.NoError(t, records.Open(t.Context()))
		defer records.Close(t.Context())
		entry := session.RollEntry{Worker: "w", Class: "sn:cn:yrk:t:function:0@shop@web:latest", Release: "7"}
		require.NoError(t, session.AddToRoll(dir, session.ServicesRoll, entry))
		file, err := os.Create(filepath.Join(dir, "runtime-w.out"))
		require.NoError(t, err)
		defer file.Close()
		c := &collected{&Collector{Reader: Reader{Dir: dir}, Records: records, Temporary: true}, t, file}
		require.NoError(t, c.Open(t.Context()))
		defer func() { _ = c.Close(t.Context()) }()
		test(t, c)
	})
}

var shopWeb = yr.URN{Tenant: "t", Name: "0@shop@web"}

func (c *collected) print(text string) {
	_, err := c.file.WriteString(text)
	require.NoError(c.t, err)
	time.Sleep(storeInterval)
	synctest.Wait()
}

func (c *collected) stored(since time.Time) (text string, skipped int) {
	entries, err := History(c.t.Context(), c.Records, shopWeb, since)
	require.NoError(c.t, err)
	var parts []string
	for _, e := range entries {
		require.Equal(c.t, "7", e.Release)
		parts, skipped = append(parts, e.Text), skipped+e.Skipped
	}
	return strings.Join(parts, ""), skipped
}

func TestThePendingOutputOfARemovedTenantIsNotStored(t *testing.T) {
	withCollector(t, func(t *testing.T, c *collected) {
		_, err := c.file.WriteString("private\n")
		require.NoError(t, err)
		time.Sleep(readInterval)
		synctest.Wait()
		require.NoError(t, c.DropTenant(t.Context(), shopWeb.Tenant))
		c.print("of a successor\n")
		text, _ := c.stored(time.Time{})
		require.Equal(t, "of a successor\n", text)
	})
}

// firstResponseLost applies a write, and fails it once.
type firstResponseLost struct {
	durable.Store
	lost bool
}

func (s *firstResponseLost) Apply(ctx context.Context, txn durable.Txn) (durable.Result, error) {
	result, err := s.Store.Apply(ctx, txn)
	if !s.lost {
		s.lost, err = true, durable.ErrUnknown
	}
	return result, err
}

func TestEachLineIsStoredOnceThroughARestartAndALostResponse(t *testing.T) {
	withCollector(t, func(t *testing.T, c *collected) {
		c.print("one\ntw")
		require.NoError(t, c.Close(t.Context()))
		restart := time.Now().Add(time.Millisecond)
		c.Collector = &Collector{Reader: c.Reader, Records: &firstResponseLost{Store: c.Records}}
		require.NoError(t, c.Open(t.Context()))
		c.print("o\n")
		c.print("three\n")
		for since, want := range map[time.Time]string{{}: "one\ntwo\nthree\n", restart: "two\nthree\n"} {
			text, _ := c.stored(since)
			require.Equal(t, want, text)
		}
	})
}

func TestAFloodKeepsItsEndAndCountsTheRest(t *testing.T) {
	withCollector(t, func(t *testing.T, c *collected) {
		flood := strings.Repeat("a line\n", 100_000) + "the end\n"
		c.print(flood)
		text, skipped := c.stored(time.Time{})
		require.Equal(t, flood[skipped:], text)
		require.Regexp(t, "^a line\n", text)
		require.LessOrEqual(t, len(text), MaxPending)

		require.NoError(t, c.Close(t.Context()))
		tail, _ := c.StoredTail(t.Context(), Request{Worker: "w", Tail: -1})
		require.Equal(t, tailNote+flood[len(flood)-tailBytes:], string(tail))
	})
}

func TestAHistoryKeepsItsNewestPart(t *testing.T) {
	withCollector(t, func(t *testing.T, c *collected) {
		for i := range 100 {
			c.print(fmt.Sprintf("%0100000d\n", i))
		}
		require.NoError(t, trimHistory(t.Context(), c.Records, shopWeb))
		text, skipped := c.stored(time.Time{})
		require.Zero(t, skipped)
		require.InDelta(t, HistoryBytes-50_000, len(text), 50_000)
		require.True(t, strings.HasSuffix(text, "099\n"))
	})
}
