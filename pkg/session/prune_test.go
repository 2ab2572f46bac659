package session

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestPruneKeepsTheNewestSessionsAndAllData(t *testing.T) {
	prefix, at := t.TempDir(), time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	create := func(ready, ended bool) string {
		at = at.Add(time.Second)
		d, err := Create(prefix, "", at)
		require.NoError(t, err)
		if ready {
			require.NoError(t, d.Link("node"))
		}
		if ended {
			d.Clean(nil)
		}
		return d.Path
	}
	running, withData := create(true, false), create(true, true)
	require.NoError(t, os.WriteFile(filepath.Join(withData, "checkpoints", "weights"), nil, 0o600))
	old, kept := create(true, true), []string{running, withData, create(true, true), create(true, true)}
	oldFailure := create(false, true)
	kept = append(kept, create(false, true), create(false, true))

	Prune(prefix, 0)
	require.DirExists(t, old)
	Prune(prefix, 2)
	require.NoDirExists(t, old)
	require.NoDirExists(t, oldFailure)
	for _, path := range kept {
		require.DirExists(t, path)
	}
}
