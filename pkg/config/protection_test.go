package config

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
)

func TestGroupsOfTenants(t *testing.T) {
	s := settings(t, Sources{Set: []string{`values.tenants.groups=["lab=video", "shop=4321", "lab=data"]`}})
	require.Equal(t, map[yr.Tenant][]string{"lab": {"video", "data"}, "shop": {"4321"}}, s.Protection.Groups)
	for _, entry := range []string{"video", "lab=", "=video", "default=video"} {
		_, err := load(t, Sources{Set: []string{`values.tenants.groups=["` + entry + `"]`}}).Settings()
		require.ErrorContains(t, err, "TENANT=GROUP", entry)
	}
}

func TestWhichConfigurationsMayHoldACredential(t *testing.T) {
	packaged, err := os.ReadFile("../../packaging/config.toml")
	require.NoError(t, err)
	require.False(t, MayHoldCredential(string(packaged)))
	for _, line := range []string{
		`token = "x"`, `# obs_secret_key='x'`, `args = { "etcd_password" = """x""" }`, `env.HF_TOKEN = "x"`,
		`env.DATABASE = "postgres://me:x@db"`, `values.token = 20270105`,
	} {
		require.True(t, MayHoldCredential(string(packaged)+line), line)
	}
}
