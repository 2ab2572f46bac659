package config

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
)

func TestWhichVariablesHoldACredential(t *testing.T) {
	long, bucket, access := strings.Repeat("1", 32), strings.Repeat("2", 16), strings.Repeat("3", 16)
	for _, row := range []struct {
		token, variable string
		holds           bool
	}{
		{long, "YR_TOKEN=one that a flag has replaced", true},
		{long, "YR_JWT_TOKEN=of a tenant", true},
		{long, "SUDO_COMMAND=yr start --token=" + long, true},
		{"yrtls1." + long, "RANDOM_PART=" + long, true},
		{long, "DATASYSTEM_SECRET_KEY=" + long, true},
		{long, "STORE=s3://me:" + bucket + "@store", true},
		{long, "KEY=" + access, true},
		{"dev", "YR_START=--join a:1 --token dev", true},
		{"dev", "CLUSTER_TOKEN=dev", true},
		{"dev", "USER=dev", false},
		{"dev", "PATH=/home/dev/token/bin", false},
		{"", "HF_TOKEN=", false},
		{long, "HF_TOKEN=of the programs", false},
		{long, "AWS_SECRET_ACCESS_KEY=" + bucket, false},
		{long, "DATASYSTEM_SECRET_KEY=" + access, false},
	} {
		s := Settings{Token: row.token, CodeStore: Bucket{SecretKey: bucket}, AccessKeys: []yr.AccessKey{{Secret: access}}}
		name, value, _ := strings.Cut(row.variable, "=")
		require.Equal(t, row.holds, s.HoldsCredential(name, value), row.variable)
	}
}

func TestANodeWarnsOfCredentialsThatItSharesWithWorkers(t *testing.T) {
	t.Setenv("AWS_SECRET_ACCESS_KEY", "shared")
	t.Setenv("OTEL_EXPORTER_OTLP_HEADERS", "key=shared")
	t.Setenv("OTEL_TRACES_EXPORTER", "otlp")
	const bucket, tracing = `values.code.obs_endpoint="127.0.0.1:1" `, "function_proxy.args.enable_trace=true "
	for settings, warns := range map[string]bool{
		"":      false,
		bucket:  true,
		tracing: true,
		bucket + `values.code.obs_access_key="a" values.code.obs_secret_key="shared"`: true,
		bucket + `values.code.obs_access_key="a" values.code.obs_secret_key="own"`:    false,
		tracing + `function_agent.env.OTEL_EXPORTER_OTLP_HEADERS="key=other"`:         false,
	} {
		s, err := load(t, Sources{Set: strings.Fields(settings)}).Settings()
		require.NoError(t, err)
		warnings := strings.Join(s.Warnings, "\n")
		require.Equal(t, warns, strings.Contains(warnings, "inherit"), settings)
		require.NotContains(t, warnings, "shared")
	}
}
