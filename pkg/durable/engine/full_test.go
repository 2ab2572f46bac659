package engine

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/durable"
	"yr/pkg/space"
	"yr/pkg/yr"
)

func diskWithFree(free int64) *space.Disk {
	d := space.New(space.Options{Reserve: space.Automatic, Measure: func() (int64, int64) { return free, 1 << 40 }})
	d.Measure()
	return d
}

func TestWritesWaitForSpace(t *testing.T) {
	t.Parallel()
	for _, files := range []string{".wal", logStateFile, tableSuffix, "MANIFEST"} {
		t.Run(files, func(t *testing.T) {
			t.Parallel()
			var full atomic.Bool
			o := Options{Dir: t.TempDir(), Space: diskWithFree(1 << 40), Fault: func(op, path string) error {
				if full.Load() && (op == "write" || op == "create") && strings.Contains(filepath.Base(path), files) {
					return syscall.ENOSPC
				}
				return nil
			}}
			g := openLone(t, o)
			done := make(chan error, 1)
			writeOnFullDisk := func(key string) {
				full.Store(true)
				go func() {
					_, err := durable.Put(t.Context(), g, key, []byte("1"))
					if err == nil {
						err = g.fsm.flush()
					}
					done <- err
				}()
				require.Eventually(t, g.retrier.isWaiting, time.Minute, time.Millisecond)
			}
			writeOnFullDisk("a")
			full.Store(false)
			require.NoError(t, <-done)
			require.NoError(t, g.Err())
			require.NoError(t, g.Check(t.Context()))
			if files != ".wal" {
				return
			}
			writeOnFullDisk("b")
			require.NoError(t, g.Close(context.Background()), "a waiting write does not keep the voter open")
			require.Error(t, <-done)
			full.Store(false)
			_, found, err := openLone(t, o).Get(t.Context(), "a")
			require.NoError(t, err)
			require.True(t, found)
		})
	}
}

// switchedBudget refuses everything while it is full.
type switchedBudget struct{ full atomic.Bool }

func (*switchedBudget) Recount() func()            { return func() {} }
func (*switchedBudget) Count(string, int64, int64) {}

func (b *switchedBudget) Admit(durable.Txn, func(string) int64) error {
	if b.full.Load() {
		return yr.E("test", yr.DiskFull, "full")
	}
	return nil
}

func TestARetryOfAnAppliedRequestIsNotRefused(t *testing.T) {
	t.Parallel()
	var budget switchedBudget
	g, txn := openLone(t, Options{Budget: &budget}), durable.Txn{Do: []durable.Write{put("a", "1")}}
	first := must(g.apply(t.Context(), txn, request{client: clientID{1}, sequence: 1}))
	budget.full.Store(true)
	require.Equal(t, first, must(g.apply(t.Context(), txn, request{client: clientID{1}, sequence: 1})))
	_, err := g.apply(t.Context(), txn, request{client: clientID{1}, sequence: 2})
	require.True(t, durable.IsRefusal(failureError(failure(err))), err)
}

func TestABackupOfAFullDiskKeepsNoCopyThere(t *testing.T) {
	t.Parallel()
	g := openLone(t, Options{Space: diskWithFree(1 << 20)})
	values := make([][]byte, 3*transientTableBytes/durable.MaxInline)
	for i := range values {
		values[i] = make([]byte, durable.MaxInline)
		rand.Read(values[i])
		txn := durable.Txn{Do: []durable.Write{{Key: fmt.Sprint(i), Value: values[i]}}}
		must(g.apply(t.Context(), txn, request{client: clientID{1}, sequence: uint64(i)})) // answers sort before the history
	}
	var backup bytes.Buffer
	var announced int64
	require.NoError(t, g.Backup(t.Context(), func(size int64) (io.Writer, error) {
		require.Less(t, space.SizeOf(t.Context(), filepath.Join(g.options.Dir, "backup", "tables")), int64(durable.MaxInline))
		announced = size
		return &backup, nil
	}))
	require.EqualValues(t, announced, backup.Len())

	o := Options{Dir: filepath.Join(t.TempDir(), "records"), Node: "n1", Budget: &switchedBudget{}, Space: diskWithFree(1 << 40)}
	require.NoError(t, Unpack(&backup, 0, o.Dir))
	must(Recover(o))
	restored := openLone(t, o)
	require.NoError(t, restored.Check(t.Context()))
	for i, value := range values {
		r, _, err := restored.Get(t.Context(), fmt.Sprint(i))
		require.NoError(t, err)
		require.True(t, bytes.Equal(value, r.Value), i)
	}
}
