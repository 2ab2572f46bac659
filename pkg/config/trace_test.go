package config

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTracing(t *testing.T) {
	const on = "enable_trace=true"
	for _, row := range []struct {
		name      string
		args, env []string
		want      Tracing
		says      string // in a warning or, if nothing is wanted, in the error
	}{
		{name: "variables alone do not switch it on", env: []string{"OTEL_EXPORTER_OTLP_ENDPOINT=http://c:4318"}},
		{name: "nothing is exported by default", args: []string{on}, want: Tracing{Enabled: true, Ratio: 1}},
		{name: "disabled", args: []string{on}, env: []string{"OTEL_SDK_DISABLED=TRUE"}, says: "OTEL_SDK_DISABLED"},
		{
			name: "variables", args: []string{on}, want: Tracing{Enabled: true, Ratio: 0.25, GRPC: Collector{Enable: true}, Log: true},
			env: []string{"OTEL_TRACES_EXPORTER=otlp, console", "OTEL_EXPORTER_OTLP_PROTOCOL=grpc", "OTEL_TRACES_SAMPLER=parentbased_traceidratio", "OTEL_TRACES_SAMPLER_ARG=0.25"},
		},
		{
			name: "a ratio leaves the exporter to the variables", args: []string{on, `trace_config='{"sampleRatio":0.5}'`},
			env: []string{"OTEL_EXPORTER_OTLP_TRACES_ENDPOINT=http://c/x", "OTEL_TRACES_SAMPLER=always_off"}, want: Tracing{Enabled: true, Ratio: 0.5, HTTP: Collector{Enable: true}},
		},
		{
			name: "an exporter overrides them", args: []string{on, `runtime_trace_config='{"otlpGrpcExporter":{"enable":true,"endpoint":"c:4317"}}'`},
			env: []string{"OTEL_EXPORTER_OTLP_ENDPOINT=http://c:4318"}, want: Tracing{Enabled: true, Ratio: 1, GRPC: Collector{true, "c:4317"}},
		},
		{name: "an unknown exporter", args: []string{on, `trace_config='{"zipkin":{}}'`}, want: Tracing{Enabled: true, Ratio: 1}, says: `"zipkin", which has no effect`},
		{name: "an unknown sampler", args: []string{on}, env: []string{"OTEL_TRACES_SAMPLER=xray"}, want: Tracing{Enabled: true, Ratio: 1}, says: "xray"},
		{name: "no JSON", args: []string{on, `trace_config="otlp"`}, says: "must be JSON such as"},
		{name: "a percentage", args: []string{on, `trace_config='{"sampleRatio":10}'`}, says: "from 0 to 1"},
		{name: "no port", args: []string{on, `trace_config='{"otlpHttpExporter":{"enable":true,"endpoint":"c"}}'`}, says: "host:port"},
	} {
		t.Run(row.name, func(t *testing.T) {
			for _, pair := range row.env {
				name, value, _ := strings.Cut(pair, "=")
				t.Setenv(name, value)
			}
			var sources Sources
			for _, arg := range row.args {
				sources.Set = append(sources.Set, "function_proxy.args."+arg)
			}
			s, err := load(t, sources).Settings()
			if err != nil {
				require.Zero(t, row.want)
				require.NotEmpty(t, row.says, "%v", err)
				require.ErrorContains(t, err, row.says)
				return
			}
			require.Equal(t, row.want, s.Tracing)
			require.Contains(t, strings.Join(s.Warnings, "\n"), row.says)
		})
	}
}
