package config

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
)

func TestNodeTimeouts(t *testing.T) {
	const (
		unreachable = "values.node_unreachable_timeout_s="
		dead        = "values.node_dead_timeout_s="
		original    = "ds_worker.args.node_dead_timeout_s="
		year        = 365 * 24 * time.Hour
	)
	for settings, want := range map[string]yr.NodeTimeouts{
		"":                                {},
		unreachable + "5 " + dead + "7.5": {Unreachable: 5 * time.Second, Dead: 7500 * time.Millisecond},
		unreachable + "3600 " + dead + "31536000": {Unreachable: time.Hour, Dead: year},
		original + "60":                 {Dead: time.Minute},
		original + "60 " + dead + "120": {Dead: 2 * time.Minute},
		original + "1e18":               {Dead: year},
		original + "-1":                 {},
		original + `"soon"`:             {},
	} {
		s, err := load(t, Sources{Set: strings.Fields(settings)}).Settings()
		require.NoError(t, err, settings)
		require.Equal(t, want, s.Timeouts, settings)
	}
	for _, setting := range []string{unreachable + "4.9", unreachable + "3601", dead + "-1", dead + "4", dead + "31536001"} {
		_, err := load(t, Sources{Set: []string{setting}}).Settings()
		name, _, _ := strings.Cut(setting, "=")
		require.ErrorContains(t, err, name)
		require.ErrorContains(t, err, "or 0 for the leader's setting")
	}
}
