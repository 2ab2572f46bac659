package cli

import (
	"io"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/config"
)

func TestUndoingAStartRemovesTheLinkToItsSession(t *testing.T) {
	prefix := filepath.Join(t.TempDir(), "new")
	defaults, err := config.Load(config.Sources{})
	require.NoError(t, err)
	options := &StartOptions{Prefix: prefix, Config: defaults, Begun: time.Now()}
	dir, undo, lock, err := prepare(options, &config.Settings{}, &Output{Out: io.Discard, Err: io.Discard})
	require.NoError(t, err)
	defer lock.Close()
	require.NoError(t, dir.Link("node")) // as a daemon does shortly before it is ready
	undo()
	require.NoDirExists(t, prefix)
}
