package datadir

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/disk"
	"yr/pkg/edition"
	"yr/pkg/yr"
)

func TestADirectoryWithoutAVersionGetsOne(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, MarkVersion(dir))
	v, err := readVersion(dir)
	require.NoError(t, err)
	require.Equal(t, current, v)
}

func TestEachEditionLocksOutTheReleasesBeforeIt(t *testing.T) {
	dir := t.TempDir()
	for i, e := range []edition.Edition{"0.5", edition.Newest} {
		require.NoError(t, MarkEdition(dir, e))
		v, err := readVersion(dir)
		require.NoError(t, err)
		require.Equal(t, version{Format: 3 + i, Since: string(e) + ".0"}, v)
	}
}

func TestAMoveReplacesAVersionThatWasCopiedInPart(t *testing.T) {
	old, dir := t.TempDir(), t.TempDir()
	whole := disk.WithChecksum([]byte(`{"format":1}`))
	require.NoError(t, os.WriteFile(filepath.Join(old, VersionFile), whole, 0o600))
	for _, name := range []string{VersionFile, copyingFile} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), nil, 0o600))
	}
	_, err := Migrate(old, dir, func() {})
	require.NoError(t, err)
	v, err := readVersion(dir)
	require.NoError(t, err)
	require.Equal(t, 1, v.Format)
}

func TestAnUnknownVersionIsRefusedAndNothingChanges(t *testing.T) {
	for says, row := range map[string]struct {
		text []byte
		code yr.Code
	}{
		"Run yr 7.0.0 or later": {disk.WithChecksum([]byte(`{"format":99,"since":"7.0.0","more":1}`)), yr.VersionMismatch},
		"version is damaged":    {[]byte(`{"format":1}`), yr.DiskFailed},
	} {
		dir := t.TempDir()
		path := filepath.Join(dir, VersionFile)
		require.NoError(t, os.WriteFile(path, row.text, 0o600))
		_, locking := Lock(dir)
		_, moving := Migrate(dir, t.TempDir(), func() {})
		for _, err := range []error{locking, moving, MarkVersion(dir)} {
			require.ErrorIs(t, err, row.code)
			require.ErrorContains(t, err, says)
		}
		names, err := contents(dir)
		require.NoError(t, err)
		require.Equal(t, []string{VersionFile}, names)
		text, err := os.ReadFile(path)
		require.NoError(t, err)
		require.Equal(t, row.text, text)
	}
}
