package daemon

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/config"
)

func TestTenantsKeepThePackageIndexWithoutItsLogin(t *testing.T) {
	dir, s := t.TempDir(), &config.Settings{}
	home := "HOME=" + dir
	require.NoError(t, os.Mkdir(filepath.Join(dir, ".pip"), 0o700))
	require.NoError(t, os.WriteFile(filepath.Join(dir, ".pip/pip.conf"), []byte("[global]\nindex-url = https://me:pw@a.test/simple\n"), 0o600))

	require.Equal(t, []string{"PIP_INDEX_URL=https://a.test/simple", home}, tenantEnv([]string{home, "DATABASE=pg://me:pw@b.test"}, s))
	require.Equal(t, []string{home, "PIP_INDEX_URL=https://c.test"}, tenantEnv([]string{home, "PIP_INDEX_URL=https://me:pw@c.test"}, s))
}
