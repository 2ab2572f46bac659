package pyenv

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestACondaEnvironmentIsAlsoFoundInTheUsersHome(t *testing.T) {
	installation, user := t.TempDir(), t.TempDir()
	t.Setenv("HOME", user)
	for _, dir := range []string{filepath.Join(user, ".conda/envs/mine"), filepath.Join(installation, "envs/mine")} {
		require.NoError(t, os.MkdirAll(dir, 0o700))
		require.Equal(t, dir, findCondaEnvironment(installation, "mine"))
	}
}
