package packages

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
)

func TestATenantsCopyIsReportedCollectedAndRemovedAlone(t *testing.T) {
	s := newStore(t)
	uri, code, folders := put(t, s, "", folderOf(t, "app.py")), map[yr.Tenant]string{}, map[yr.Tenant]string{}
	for _, tenant := range []yr.Tenant{"busy", "idle", "removed"} {
		owner := Owner{Tenant: tenant, Dir: filepath.Join(s.opt.Dir, TenantsFolder, string(tenant)), Give: func(string) error { return nil }}
		require.NoError(t, os.MkdirAll(owner.Dir, 0o700))
		dir, err := s.DirFor(t.Context(), tenant, uri, owner)
		require.NoError(t, err)
		code[tenant], folders[tenant] = dir, s.copyFolder(uri, "", owner)
		require.NoError(t, os.Chtimes(dir+"/app.py", time.Time{}, time.Now().Add(day)))
		require.Equal(t, []string{dir + "/app.py"}, s.Written(tenant, uri))
	}
	require.Empty(t, s.Written(yr.DefaultTenant, uri))

	require.NoError(t, s.RemoveCopies("removed"))
	require.NoDirExists(t, code["removed"])
	for _, folder := range []string{folders["busy"], folders["idle"], filepath.Join(s.opt.Dir, TenantsFolder)} {
		require.NoError(t, os.Chtimes(folder, time.Time{}, time.Now().Add(-2*day)))
	}
	s.opt.InUse = func() []string { return []string{code["busy"]} }
	require.Equal(t, []string{uri}, s.collectCopies())
	require.FileExists(t, code["busy"]+"/app.py")
	require.NoDirExists(t, code["idle"])
}
