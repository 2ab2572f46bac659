package secondlevel

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/durable/engine"
)

// BenchmarkPut is 100 writers of values of 4 KiB, each over its own 100 keys, on the
// disk under TMPDIR.
func BenchmarkPut(b *testing.B) {
	b.Run("records", func(b *testing.B) {
		g := engine.New(engine.Options{Dir: b.TempDir(), Node: "n1", Bootstrap: true})
		require.NoError(b, g.Open(context.Background()))
		defer func() { require.NoError(b, g.Close(context.Background())) }()
		writers(b, newRecords(g, nil))
	})
	b.Run("directory", func(b *testing.B) {
		l, err := directoryLevel(b.TempDir())
		require.NoError(b, err)
		writers(b, l)
	})
}

func writers(b *testing.B, l Level) {
	value := strings.NewReader(strings.Repeat("v", 4<<10))
	var next atomic.Uint64
	var wg sync.WaitGroup
	b.ResetTimer()
	start := time.Now()
	for w := range 100 {
		wg.Go(func() {
			for i := next.Add(1); i <= uint64(b.N); i = next.Add(1) { //nolint:gosec // never negative
				m := Meta{Version: i, Size: 4 << 10}
				if err := l.Put(context.Background(), key(fmt.Sprintf("writer-%d-key-%d", w, i%100)), m, value); err != nil {
					b.Error(err)
					return
				}
			}
		})
	}
	wg.Wait()
	b.ReportMetric(float64(b.N)/time.Since(start).Seconds(), "writes/s")
	require.NoError(b, l.Close(context.Background()))
}
