package cmd

import (
	"crypto/rand"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAGivenOrStoredTokenIsNotPrinted(t *testing.T) {
	prefix, token, file := home(t), rand.Text(), filepath.Join(t.TempDir(), "token")
	require.NoError(t, os.WriteFile(file, []byte(token), 0o600))
	for _, options := range [][]string{{"--token-file", file}, {"--verbose"}} { // the second start reads the stored token
		for _, args := range [][]string{startArgs(prefix, options...), {"masters", "add", "--log-dir-prefix", prefix}} {
			r := run(t, args...)
			require.Equal(t, 0, r.status, r.err)
			require.NotContains(t, r.out+r.err, token)
			require.Contains(t, r.out, "--token-file FILE")
		}
		require.Equal(t, 0, run(t, "stop", "--log-dir-prefix", prefix).status)
	}
}
