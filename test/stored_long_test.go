//go:build long

package test

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// Of the releases that have two backups, TestStoredByReleasedVersions restores running.gz. This test restores the other
// one, which has the same content as the release's data directory.
func TestLongBackupsOfReleasedVersions(t *testing.T) {
	running, err := filepath.Glob(filepath.Join(stored, "*", "running.gz"))
	require.NoError(t, err)
	require.NotEmpty(t, running)
	for _, archive := range running {
		version := filepath.Dir(archive)
		t.Run(filepath.Base(version), func(t *testing.T) {
			t.Parallel()
			_, found, err := openRecords(t, readBackup(t, version)).Get(t.Context(), "keys/cluster")
			require.NoError(t, err)
			require.True(t, found, "the ID under which the cluster owns its area")
		})
	}
}
