package journal

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"yr/stream"
)

func openFilesIn(t *testing.T, dir string) (count int) {
	links, err := filepath.Glob("/proc/self/fd/*")
	require.NoError(t, err)
	for _, link := range links {
		if target, _ := os.Readlink(link); strings.HasPrefix(target, dir) {
			count++
		}
	}
	return count
}

func becomeIdle() {
	<-time.After(3 * idleAfter)
	synctest.Wait()
}

func TestStreamsShareAFewDescriptorsAndIdleOnesHaveNone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDisk(t, t.TempDir())
		require.NoError(t, d.j.Open(t.Context()))
		const streams = 2 * maxOpenFiles
		for id := range uint64(3) {
			for i := range streams {
				k := stream.Key{Name: fmt.Sprint(i)}
				d.j.Note(k, []byte("state"), 0)
				d.j.Append(k, stream.Record{First: id + 1, Count: 1, Body: []byte("x")})
			}
			synctest.Wait()
			require.LessOrEqual(t, openFilesIn(t, d.dir), maxOpenFiles)
			becomeIdle()
			require.Zero(t, openFilesIn(t, d.dir))
		}
		d.close()
		_, found := load(t, d.dir)
		require.Equal(t, strings.Repeat("1:x2:x3:x", streams), strings.Join(found, ""))
		files, _ := filepath.Glob(filepath.Join(d.dir, "*", "*.log"))
		require.Len(t, files, streams, "each stream has continued its file")
	})
}

func TestAnIdleStreamDeletesItsFileWhenAllOfItIsConsumed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDisk(t, t.TempDir())
		d.open()
		d.append(1, strings.Repeat("a", maxConsumedBytes), "b")
		d.j.Note(jobs, []byte("one is consumed"), 1)
		becomeIdle()
		_, found := load(t, d.dir)
		require.Contains(t, found, "2:b")

		d.j.Note(jobs, []byte("both are consumed"), 2)
		becomeIdle()
		d.append(3, "c")
		d.close()
		state, found := load(t, d.dir)
		require.Equal(t, "both are consumed", state)
		require.Equal(t, []string{"3:c"}, found)
	})
}

func TestFilesKeepTheirOrderWhenTheClockGoesBack(t *testing.T) {
	l, now := &log{}, time.Now()
	first := l.nextFileName(now)
	l.files = []file{{name: filepath.Join("dir", first)}}
	require.Greater(t, l.nextFileName(now.Add(-time.Hour)), first)
	require.Greater(t, l.nextFileName(now), first)
}
