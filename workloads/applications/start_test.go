package applications

import (
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
	"yr/workloads/appspec"
)

func TestAnOlderNodePreventsOnceAndTheNewKeysOfSchedules(t *testing.T) {
	withCluster(t, func(t *testing.T, _ *cluster, master *Applications) {
		master.opt.Member.Require = requireBesideOldNode
		for _, m := range []appspec.Manifest{
			{Services: []appspec.Service{{Name: "beat", Settings: yr.Service{Command: "beat", Once: true}}}},
			{Schedules: []appspec.Schedule{{Name: "clean", Command: "clean"}}},
			{Schedules: []appspec.Schedule{{Name: "report", Task: "report", Overlap: new(false)}}},
		} {
			_, err := master.Deploy(t.Context(), shop, appspec.Request{Manifest: m})
			require.ErrorIs(t, err, yr.VersionMismatch)
		}
	})
}

func TestAPlaceholderKeepsOnlyTheKindOfASecret(t *testing.T) {
	for secret, want := range map[string]string{
		"postgresql+psycopg://ada:word@db/shop?host=/run": "postgresql+psycopg://user:placeholder@" + placeholderHost + "/0",

		"sqlite:////srv/shop.db": "sqlite:///:memory:",
		"5432":                   "1",
		"True":                   "false",
		`{"key": "word"}`:        "{}",
		"db.internal":            placeholderHost,
	} {
		require.Equal(t, want, placeholder(secret))
	}
}
