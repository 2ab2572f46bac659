package checkout

import (
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

type files = map[string]string

func write(t *testing.T, dir string, all files) string {
	t.Helper()
	for path, text := range all {
		path = filepath.Join(dir, path)
		require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o700))
		require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	}
	return dir
}

func read(t *testing.T, dir string) files {
	t.Helper()
	all, root := files{}, os.DirFS(dir)
	require.NoError(t, fs.WalkDir(root, ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		text, err := fs.ReadFile(root, path)
		all[path] = string(text)
		return err
	}))
	return all
}

func update(t *testing.T, dir string, sequence int64, release files) []string {
	t.Helper()
	kept, err := Update(dir, write(t, t.TempDir(), release), Release{Sequence: sequence})
	require.NoError(t, err)
	return kept
}

func TestUpdate(t *testing.T) {
	for name, row := range map[string]struct {
		first, written, second, want files
		kept                         []string
	}{
		"files are replaced and removed": {first: files{"a": "1", "b": "1"}, second: files{"a": "2"}, want: files{"a": "2"}},
		"a folder becomes a file":        {first: files{"a/b/c": "1"}, second: files{"a": "2"}, want: files{"a": "2"}},
		"a file becomes a folder":        {first: files{"a": "1"}, second: files{"a/b": "2"}, want: files{"a/b": "2"}},
		"a written file stays":           {first: files{"d/a": "1"}, written: files{"d/b": "own"}, want: files{"d/b": "own"}},
		"a changed file is not removed":  {first: files{"a": "1"}, written: files{"a": "own"}, want: files{"a": "own"}},
		"a changed file is not replaced": {
			first: files{"a": "1"}, written: files{"a": "own"}, second: files{"a": "2"}, want: files{"a": "own"}, kept: []string{"a"},
		},
		"a written file is in a folder's place": {
			written: files{"a": "own"}, second: files{"a/b": "2"}, want: files{"a": "own"}, kept: []string{"a/b"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			dir := filepath.Join(t.TempDir(), "shop")
			update(t, dir, 1, row.first)
			write(t, dir, row.written)
			require.Equal(t, row.kept, update(t, dir, 2, row.second))
			update(t, dir, 1, row.first) // a task of the first release wakes up
			require.Equal(t, row.want, read(t, dir))
		})
	}
}

func TestFilesOfAnInterruptedUpdateAreReplaced(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "shop")
	update(t, dir, 1, files{"a": "1"})
	require.NoError(t, os.Symlink("missing", filepath.Join(dir, "z"))) // no folder can be made here
	_, err := Update(dir, write(t, t.TempDir(), files{"a": "2", "b": "2", "z/c": "2"}), Release{Sequence: 2})
	require.Error(t, err)
	require.NoError(t, os.Remove(filepath.Join(dir, "z")))
	require.Equal(t, files{"a": "2", "b": "2"}, read(t, dir))
	require.Empty(t, update(t, dir, 3, files{"a": "3"}))
	require.Equal(t, files{"a": "3"}, read(t, dir))
}

func TestADeletedDirectoryIsFilledAgain(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "shop")
	update(t, dir, 1, files{"a": "1"})
	require.NoError(t, os.RemoveAll(dir))
	update(t, dir, 1, files{"a": "1"})
	require.Equal(t, files{"a": "1"}, read(t, dir))
}
