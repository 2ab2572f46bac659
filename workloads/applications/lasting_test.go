package applications

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
	"yr/workloads/appspec"
	"yr/workloads/pool"
	"yr/workloads/services"
)

func (*cluster) RunningFrontPage(context.Context, *yr.Function) services.FrontPage {
	return services.FrontPage{}
}

func (*cluster) CheckFrontPage(context.Context, *yr.Function, services.FrontPage) (string, error) {
	return "", nil
}

func TestWhichPathsMayBeLasting(t *testing.T) {
	check := func(paths string) error {
		m := request("one").Manifest
		m.Lasting = strings.Split(paths, ",")
		return checkLasting(&m)
	}
	require.NoError(t, check("media/,media2,var/db.sqlite3,"+strings.Repeat("x", MaxLastingPath)))
	for _, path := range []string{"", ".", "/srv", "../up", "a/../b", "a:b", "*.db", strings.Repeat("x", MaxLastingPath+1)} {
		require.ErrorContains(t, check(path), "write a path inside the project", path)
	}
	for _, paths := range []string{"a,a/", "a/b,a", "a/,a/b"} {
		require.ErrorContains(t, check(paths), "overlaps", paths)
	}
	require.ErrorContains(t, check(strings.Repeat("a,", MaxLasting)), "at most 20")
	m := appspec.Manifest{Lasting: []string{"media"}}
	require.ErrorContains(t, checkLasting(&m), "at least one service")
	m.Services, m.Options.Image = []appspec.Service{{}}, "python"
	require.ErrorContains(t, checkLasting(&m), "remove image or lasting")
}

func TestTheWorkersOfEarlierReleasesFollowTheLastingFolders(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster, master *Applications) {
		req := request("one")
		req.Lasting, req.LastingNode = []string{"media"}, "master"
		deploy(t, master, req)
		first := pool.Spec{Tenant: shop.Tenant, Env: master.opt.Registry.All()[0].Environment, Overcommit: "elsewhere"}
		require.Len(t, master.opt.Member.DrainBlockers(), 1)

		other := c.node("other", c.records) // it knows no other node
		req.LastingNode = ""
		_, err := other.Deploy(t.Context(), shop, req)
		require.ErrorContains(t, err, "node master, which is absent")
		req.LastingNode = "other"
		deploy(t, other, req)
		synctest.Wait()
		view, err := master.Get(t.Context(), shop)
		require.NoError(t, err)
		require.Equal(t, appspec.StateDegraded, view.State, "the master does not know that node")
		require.Empty(t, master.opt.Member.DrainBlockers())

		_, err = Placement{Member: master.opt.Member}.Restrict(t.Context(), &first)
		require.ErrorContains(t, err, "lasting folders are on node other, which is down or absent")
		require.Equal(t, []string{"other"}, first.Options.Affinities[0].Tests[0].Values)
		require.EqualValues(t, "other", first.Overcommit)
	})
}
