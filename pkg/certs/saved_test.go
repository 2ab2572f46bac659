package certs

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/textfile/textfiletest"
)

func TestCertificatesAsWindowsSavesThem(t *testing.T) {
	dir := t.TempDir()
	_, err := NewAuthority(dir, time.Now())
	require.NoError(t, err)
	cert, err := os.ReadFile(filepath.Join(dir, AuthorityCert))
	require.NoError(t, err)
	key, err := os.ReadFile(filepath.Join(dir, AuthorityKey))
	require.NoError(t, err)
	textfiletest.EachForm(t, string(cert)+string(key), func(t *testing.T, path string) {
		details, err := Inspect(path)
		require.NoError(t, err)
		require.Len(t, details, 1)
		_, err = LoadPair(path, path)
		require.NoError(t, err)
	})
}
