package applications

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
	"yr/workloads/appspec"
)

func TestWhichFoldersMayBeServed(t *testing.T) {
	type files = map[string]string
	check := func(f files) error {
		return checkServedFolders(&appspec.Manifest{Lasting: []string{"media/"}}, &yr.Service{Files: f})
	}
	require.NoError(t, check(files{"/media/": "media", "/a/b": "media/images/"}))
	for at, folder := range (files{
		"media": "media", "/": "media", "/m/*": "media", "/a": "media/..", "/b": "/media", "/c": "",
		"/" + strings.Repeat("x", maxServedPath+1): "media",
	}) {
		require.ErrorContains(t, check(files{at: folder}), "write a URL path", at)
	}
	require.ErrorContains(t, check(files{"/m": "media2"}), `add "media2" to lasting`)
	require.ErrorContains(t, check(files{"/m": "media", "/m/": "media"}), "remove one")
	many := files{}
	for i := range maxServedFolders + 1 {
		many[strings.Repeat("/m", i+1)] = "media"
	}
	require.ErrorContains(t, check(many), "at most 20")
}

func TestAnOlderNodePreventsServedFoldersAndBuffers(t *testing.T) {
	withCluster(t, func(t *testing.T, _ *cluster, master *Applications) {
		master.opt.Member.Require = requireBesideOldNode
		for _, s := range []yr.Service{{Buffer: new(true)}, {Files: map[string]string{"/media": "media"}}} {
			req := request("one")
			req.Lasting, req.LastingNode, req.Services[0].Settings = []string{"media"}, "master", s
			_, err := master.Deploy(t.Context(), shop, req)
			require.ErrorContains(t, err, "a service with buffer or files")
		}
	})
}
