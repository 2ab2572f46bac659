package packages

import (
	"archive/zip"
	"bytes"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// folderOf has files whose content is their name.
func folderOf(t testing.TB, names ...string) string {
	folder := t.TempDir()
	for _, name := range names {
		path := filepath.Join(folder, name)
		require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o755))
		require.NoError(t, os.WriteFile(path, []byte(name), 0o600))
	}
	return folder
}

func zipOf(t testing.TB, folder string, exclude ...string) []byte {
	packed, err := Zip(folder, exclude...)
	require.NoError(t, err)
	return packed
}

func TestAZipHasCodeAndNothingThatToolsLeft(t *testing.T) {
	folder := folderOf(t, "app.py", "lib/a.py", "lib/big.csv", "lib/__pycache__/a.pyc", ".git/HEAD", "any/pyvenv.cfg", "c/conda-meta/x", "data/raw/1", "venv/mine.py")
	for link, target := range map[string]string{"same.py": "app.py", "lib/up": "..", "lock": "nowhere"} {
		require.NoError(t, os.Symlink(target, filepath.Join(folder, link)))
	}
	require.NoError(t, syscall.Mkfifo(filepath.Join(folder, "pipe"), 0o600))
	packed := zipOf(t, folder, "*.csv", "data/raw/")
	z, err := zip.NewReader(bytes.NewReader(packed), int64(len(packed)))
	require.NoError(t, err)
	var names []string
	for _, f := range z.File {
		names = append(names, f.Name)
	}
	require.Equal(t, []string{"app.py", "data/", "lib/", "lib/a.py", "same.py", "venv/", "venv/mine.py"}, names)
}

func TestEqualFoldersMakeEqualZips(t *testing.T) {
	one, two := folderOf(t, "a", "b/c"), folderOf(t, "b/c", "a")
	require.NoError(t, os.Chtimes(filepath.Join(two, "a"), time.Time{}, time.Unix(1e9, 0)))
	require.NoError(t, os.Chmod(filepath.Join(two, "a"), 0o400))
	require.Equal(t, zipOf(t, one), zipOf(t, two))
}

func TestAFolderWithTooMuchIsNotPacked(t *testing.T) {
	folder := folderOf(t, "weights")
	require.NoError(t, os.Truncate(filepath.Join(folder, "weights"), MaxUnpacked+1))
	_, err := Zip(folder)
	require.ErrorIs(t, err, errTooLarge)
	require.ErrorContains(t, err, `"weights"`)
}
