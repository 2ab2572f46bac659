package config_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/config"
)

func TestACMESettings(t *testing.T) {
	read := func(set ...string) (config.Settings, error) {
		c, err := config.Load(config.Sources{Host: config.Detect(), Set: set})
		require.NoError(t, err)
		return c.Settings()
	}
	s, err := read()
	require.NoError(t, err)
	require.False(t, s.ACME.Enabled() || s.Ports.Public.Chosen)

	const email = `values.acme.email="ada@shop.test"`
	s, err = read(email)
	require.NoError(t, err)
	require.Equal(t, []int{80, 443}, []int{s.ACME.HTTPPort.Number, s.Ports.Public.Number})
	require.Empty(t, s.Warnings)

	_, err = read(`values.acme.email="shop.test"`)
	require.ErrorContains(t, err, "values.acme.email")
	for key, value := range map[string]string{"directory": `"http://ca.test"`, "listen_ip": `"eth0"`, "http_port": "443"} {
		_, err = read(email, "values.acme."+key+"="+value)
		require.ErrorContains(t, err, "values.acme."+key)
	}
}
