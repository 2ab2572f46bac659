package checkout

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestReleasesShareLastingPathsAndOnlyAddMissingFiles(t *testing.T) {
	dir, lasting := filepath.Join(t.TempDir(), "app"), []string{"media", "site.db", "var/new.db", "v1.0/", ".cache"}
	release := func(sequence int64, upload files) string {
		code := write(t, t.TempDir(), upload)
		kept, err := Update(dir, code, Release{Sequence: sequence, Lasting: lasting})
		require.NoError(t, err)
		require.Empty(t, kept)
		require.NoError(t, Link(dir, code, lasting))
		return code
	}
	first := release(1, files{"media/logo": "1", "site.db": "1", "media.py": "1"})
	write(t, first, files{"var/new.db": "rows", "v1.0/a": "a", ".cache/b": "b"})
	second := release(2, files{"media/icon": "2", "site.db": "2", "media.py": "2"})
	require.Equal(t, files{
		"media/logo": "1", "media/icon": "2", "site.db": "1", "media.py": "2", "var/new.db": "rows", "v1.0/a": "a", ".cache/b": "b",
	}, read(t, dir))

	require.NoError(t, os.Remove(filepath.Join(second, "media")))
	write(t, second, files{"media/own": "kept"})
	require.NoError(t, Link(dir, second, lasting))
	require.Equal(t, files{"own": "kept"}, read(t, filepath.Join(second, "media")))
}
