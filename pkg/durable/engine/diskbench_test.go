package engine

import (
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// BenchmarkDiskUse overwrites 1 GB of incompressible records twice, and then deletes them.
func BenchmarkDiskUse(b *testing.B) {
	const records, size = 100_000, 10_000
	for b.Loop() {
		dir := b.TempDir()
		g := openLone(b, Options{Dir: dir})
		var (
			peak     int64
			sampling sync.WaitGroup
		)
		done := make(chan struct{})
		sampling.Go(func() {
			for {
				select {
				case <-done:
					return
				case <-time.After(200 * time.Millisecond):
					peak = max(peak, usedBytes(dir))
				}
			}
		})
		for range 3 {
			writeRecords(b, g, 0, records, size)
		}
		writeRecords(b, g, 0, records, 0)
		time.Sleep(time.Minute)
		close(done)
		sampling.Wait()
		b.ReportMetric(float64(peak)/1e6, "peak-MB")
		b.ReportMetric(float64(usedBytes(dir))/1e6, "MB-a-minute-after-deleting")
	}
}

// BenchmarkDiskRestart compares the time from Open to the first read, with 100 000 and a million records.
func BenchmarkDiskRestart(b *testing.B) {
	restart := func(records int) float64 {
		o := Options{Dir: b.TempDir()}
		g := openLone(b, o)
		writeRecords(b, g, 0, records, 200)
		var times []float64
		for range 7 {
			writeRecords(b, g, 0, 5000, 200) // varies how much of the log is applied again
			require.NoError(b, g.Close(b.Context()))
			began := time.Now()
			g = openLone(b, o)
			_, found, err := g.Get(b.Context(), scatteredKey(records-1))
			times = append(times, time.Since(began).Seconds()*1000)
			require.True(b, found, err)
		}
		require.NoError(b, g.Close(b.Context()))
		slices.Sort(times)
		return times[len(times)/2]
	}
	for b.Loop() {
		small, large := restart(100_000), restart(1_000_000)
		b.ReportMetric(small, "ms-with-100k")
		b.ReportMetric(large, "ms-with-1M")
		b.ReportMetric(large/small, "ratio")
	}
}
