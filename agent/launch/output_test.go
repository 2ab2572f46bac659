package launch

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/agent/launch/language"
)

func TestLastOutputIsShortAndValidText(t *testing.T) {
	dir := t.TempDir()
	o := &language.Order{Out: filepath.Join(dir, "out"), Err: filepath.Join(dir, "err")}
	require.Empty(t, lastOutput(o))

	require.NoError(t, os.WriteFile(o.Out, []byte(strings.Repeat("line\n", 10000)), 0o600))
	require.NoError(t, os.WriteFile(o.Err, []byte("a\xffb\x00c"), 0o600))
	require.Equal(t, "; its last output:\n"+strings.Repeat("line\n", quotedLines)+"a?b?c\n", lastOutput(o))

	require.NoError(t, os.WriteFile(o.Out, []byte(strings.Repeat("x", 10*quotedBytes)), 0o600))
	require.Len(t, lastLines(o.Out), quotedBytes+1)
}
