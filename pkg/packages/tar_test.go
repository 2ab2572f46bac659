package packages

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"io/fs"
	"testing"

	"github.com/stretchr/testify/require"
)

// zipOfTar packs an archive in which each file contains its name.
func zipOfTar(t *testing.T, headers ...tar.Header) ([]byte, error) {
	var archive bytes.Buffer
	w := tar.NewWriter(&archive)
	for _, h := range headers {
		require.NoError(t, w.WriteHeader(&h))
		_, _ = w.Write([]byte(h.Name)) // as much as the size allows
	}
	_ = w.Close()
	return New(Options{Dir: t.TempDir()}).ZipOfTar(t.Context(), &archive)
}

func TestATarBecomesAReproducibleZip(t *testing.T) {
	a, b := tar.Header{Name: "./a", Size: 3}, tar.Header{Name: "./b", Size: 3, Mode: 0o700}
	link := tar.Header{Name: "./c", Typeflag: tar.TypeLink, Linkname: "./b"}
	packed, err := zipOfTar(t, a, b, link, tar.Header{Name: "./__pycache__/a.pyc", Size: 1})
	require.NoError(t, err)
	reordered, err := zipOfTar(t, b, link, a)
	require.NoError(t, err)
	require.Equal(t, packed, reordered)

	z, err := zip.NewReader(bytes.NewReader(packed), int64(len(packed)))
	require.NoError(t, err)
	content, err := fs.ReadFile(z, "c")
	require.NoError(t, err)
	require.Equal(t, "./b", string(content))
	require.Equal(t, fs.FileMode(0o755), z.File[2].Mode())
}

func TestAnUnusableTarIsRefused(t *testing.T) {
	for want, h := range map[string]tar.Header{
		"neither a file nor a folder": {Name: "pipe", Typeflag: tar.TypeFifo},
		"such as node_modules":        {Name: "large", Size: MaxUnpacked + 1},
		"unexpected EOF":              {Name: "cut", Size: 10_000},
	} {
		_, err := zipOfTar(t, h)
		require.ErrorContains(t, err, want)
	}
}
