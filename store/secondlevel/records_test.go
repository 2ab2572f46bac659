package secondlevel

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Whether a value is small or large may change with each version.
func TestLargeValuesComeAndGo(t *testing.T) {
	dir := t.TempDir()
	p := recordsPlace(t, func() Level {
		l, err := directoryLevel(dir)
		require.NoError(t, err)
		return l
	})
	files := func() int {
		found, err := filepath.Glob(filepath.Join(dir, "datasystem", "*", "*", "*"))
		require.NoError(t, err)
		return len(found)
	}
	l, k, large := p.open(t), key("k"), strings.Repeat("large", RecordsMost/4)
	for version := uint64(1); version < 8; version += 2 {
		put(t, l, k, version, large)
		require.Equal(t, 1, files())
		require.NoError(t, l.Expire(t.Context(), k, version, 77))
		got, m, err := get(t, p.open(t), k, version)
		require.NoError(t, err)
		require.EqualValues(t, 77, m.Expires)
		require.True(t, got == large)
		put(t, l, k, version+1, "small")
		reads(t, l, k, version, "small")
		require.Eventually(t, func() bool { return files() == 0 }, 10*time.Second, time.Millisecond, "its bytes are removed")
	}
	put(t, l, k, 9, large)
	require.NoError(t, l.Delete(t.Context(), k, 9))
	require.Eventually(t, func() bool { return files() == 0 }, 10*time.Second, time.Millisecond)
}
