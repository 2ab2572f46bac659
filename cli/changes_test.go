package cli

import (
	"maps"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/packages"
)

func TestWatchIgnoresItsOwnOutputAndEditorsFiles(t *testing.T) {
	tree := packages.Tree{Folder: t.TempDir()}
	redirected, err := os.Create(filepath.Join(tree.Folder, "redirected"))
	require.NoError(t, err)
	defer redirected.Close()
	s := changeScanner{out: &Output{Err: redirected}, banner: "content of piped"}
	for name, counts := range map[string]bool{
		"app.py": true, "prices.txt": true, "redirected": false, "piped": false, "server.log": false,
		".app.py.swp": false, "app.py~": false, "#app.py#": false, "4913": false, "app.py___jb_tmp___": false,
	} {
		before := s.scan(tree, nil)
		require.NoError(t, os.WriteFile(filepath.Join(tree.Folder, name), []byte("content of "+name), 0o600))
		require.Equal(t, counts, !maps.Equal(before, s.scan(tree, nil)), name)
	}
}
