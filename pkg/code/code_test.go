package code

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/packages"
)

func folderWith(t *testing.T, names ...string) string {
	folder := t.TempDir()
	for _, name := range names {
		require.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(folder, name)), 0o700))
		require.NoError(t, os.WriteFile(filepath.Join(folder, name), []byte(name), 0o600))
	}
	return folder
}

func TestOnlyCodeIsFound(t *testing.T) {
	folder := folderWith(t, "a.jar", "libown.so", "shop/prices.py", "shop/fast.abi3.so", "shop/Cart.class",
		"META-INF/services/x", "data.csv", ".git/hook.py", "env/pyvenv.cfg", "env/site.py", "deep/b.jar", "libyr-api.so")
	require.NoError(t, os.Symlink(folder, filepath.Join(folder, "shop/cycle")))
	sources, err := Find([]string{folder, folder, "/only/on/the/nodes", t.TempDir()})
	require.NoError(t, err)
	var found []string
	for _, s := range sources {
		require.Equal(t, folder, s.Path)
		found = append(found, fmt.Sprint(s.Language, slices.Sorted(maps.Keys(s.Files))))
	}
	require.Equal(t, []string{
		"java[a.jar]", "cpp[libown.so]", "python[shop/fast.abi3.so shop/prices.py]",
		"java[META-INF/services/x shop/Cart.class]",
	}, found)
}

func TestTheURIDependsOnlyOnNamesAndContents(t *testing.T) {
	uriOf := func(folder string) string {
		sources, err := Find([]string{folder})
		require.NoError(t, err)
		zip, err := sources[0].Pack()
		require.NoError(t, err)
		require.Equal(t, packages.URIOf(zip), sources[0].URI)
		return sources[0].URI
	}
	first, second := folderWith(t, "a.py", "b.py"), folderWith(t, "b.py", "a.py")
	require.NoError(t, os.Chtimes(second+"/a.py", time.Time{}, time.Unix(1, 0)))
	require.Equal(t, uriOf(first), uriOf(second))
	require.NoError(t, os.WriteFile(second+"/a.py", []byte("A.py"), 0o600))
	require.NotEqual(t, uriOf(first), uriOf(second))
}

func TestLimits(t *testing.T) {
	folder := folderWith(t, "a.jar")
	large := Source{Files: map[string]string{"a.jar": folder + "/a.jar"}}
	require.NoError(t, os.Truncate(folder+"/a.jar", MaxPartBytes))
	require.NoError(t, checkLimits(slices.Repeat([]Source{large}, 4)))
	require.ErrorContains(t, checkLimits(slices.Repeat([]Source{large}, 5)), "1250 MiB in 5 packages")
	require.NoError(t, checkLimits(make([]Source, MaxParts)))
	require.ErrorContains(t, checkLimits(make([]Source, MaxParts+1)), "in 2001 packages")
	_, err := (&finder{entries: MaxEntries}).list(folder, "", nil)
	require.ErrorContains(t, err, "more than 60000 files")
}
