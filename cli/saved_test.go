package cli

import (
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/config"
	"yr/pkg/textfile/textfiletest"
)

func TestATokenFileAsWindowsSavesIt(t *testing.T) {
	textfiletest.EachForm(t, "secret\n", func(t *testing.T, path string) {
		token, err := ReadToken(path)
		require.NoError(t, err)
		require.Equal(t, "secret", token)
	})
}

func TestAStoredTokenKeepsItsByteOrderMark(t *testing.T) {
	s := config.Settings{DataDir: t.TempDir(), NodeID: "a", Token: "secret", Labels: map[string][]string{}}
	require.NoError(t, store(tokenPath(&s), "\ufeffsecret", 0o600))
	require.NoError(t, resolveIdentity(t.Context(), &s))
	require.Equal(t, "\ufeffsecret", s.Token, "the data is encrypted with it")
}
