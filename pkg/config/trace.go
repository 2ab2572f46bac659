package config

import (
	"cmp"
	"encoding/json"
	"maps"
	"net"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
)

// Tracing says which requests are traced, and where their spans go.
type Tracing struct {
	Enabled    bool
	Ratio      float64 // of new traces that are recorded
	GRPC, HTTP Collector
	Log        bool
}

// Collector is a receiver of OTLP.
type Collector struct {
	Enable   bool
	Endpoint string // host:port or a URL; if empty, the OTEL_EXPORTER_OTLP_* variables apply
}

// tracing reads OpenTelemetry's standard variables first; trace_config overrides them.
func (r *reader) tracing() Tracing {
	if !r.truth("function_proxy", "args", "enable_trace") {
		return Tracing{}
	}
	if strings.EqualFold(os.Getenv("OTEL_SDK_DISABLED"), "true") {
		r.warn("enable_trace has no effect, because OTEL_SDK_DISABLED is true")
		return Tracing{}
	}
	t := Tracing{Enabled: true, Ratio: r.samplerOfEnvironment()}
	key := []string{"function_proxy", "args", "trace_config"}
	if r.text(key...) == "" {
		key[2] = "runtime_trace_config"
	}
	if !r.traceConfig(key, &t) {
		r.exportersOfEnvironment(&t)
	}
	return t
}

// traceConfig reports whether the setting names any exporter.
func (r *reader) traceConfig(key []string, t *Tracing) (exporters bool) {
	const example = `JSON such as {"otlpGrpcExporter":{"enable":true,"endpoint":"host:4317"},"sampleRatio":0.01}`
	text := r.text(key...)
	var fields map[string]json.RawMessage
	if text != "" && json.Unmarshal([]byte(text), &fields) != nil {
		r.fail(wrong(key, text, example))
	}
	var log Collector
	known := map[string]any{"otlpGrpcExporter": &t.GRPC, "otlpHttpExporter": &t.HTTP, "logFileExporter": &log, "sampleRatio": &t.Ratio}
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		if known[name] == nil {
			r.warn("%s has %q, which has no effect; known are %s", strings.Join(key, "."), name, strings.Join(slices.Sorted(maps.Keys(known)), ", "))
		} else if json.Unmarshal(fields[name], known[name]) != nil {
			r.fail(wrong(key, text, example))
		}
		exporters = exporters || known[name] != nil && name != "sampleRatio"
	}
	t.Log = log.Enable
	if t.Ratio < 0 || t.Ratio > 1 {
		r.fail(wrong(key, text, "JSON with a sampleRatio from 0 to 1"))
	}
	if !t.GRPC.valid() || !t.HTTP.valid() {
		r.fail(wrong(key, text, "JSON in which an endpoint is host:port, or an http:// or https:// URL"))
	}
	return exporters
}

func (c Collector) valid() bool {
	if !c.Enable || c.Endpoint == "" {
		return true
	}
	if strings.Contains(c.Endpoint, "://") {
		u, err := url.Parse(c.Endpoint)
		return err == nil && u.Host != "" && (u.Scheme == "http" || u.Scheme == "https")
	}
	_, port, _ := net.SplitHostPort(c.Endpoint)
	_, err := strconv.ParseUint(port, 10, 16)
	return err == nil
}

// samplerOfEnvironment returns the sampling ratio. A caller's sampling decision is followed with every sampler.
func (r *reader) samplerOfEnvironment() float64 {
	switch sampler := os.Getenv("OTEL_TRACES_SAMPLER"); strings.TrimPrefix(strings.ToLower(sampler), "parentbased_") {
	case "", "always_on":
	case "always_off":
		return 0
	case "traceidratio":
		text := cmp.Or(os.Getenv("OTEL_TRACES_SAMPLER_ARG"), "1")
		if ratio, err := strconv.ParseFloat(text, 64); err == nil && ratio >= 0 && ratio <= 1 {
			return ratio
		}
		r.warn("OTEL_TRACES_SAMPLER_ARG is %q and has no effect; write a number from 0 to 1", text)
	default:
		r.warn("OTEL_TRACES_SAMPLER is %q and has no effect; known are always_on, always_off and traceidratio", sampler)
	}
	return 1
}

// exportersOfEnvironment differs from the standard in one point: nothing is exported unless a variable asks for it.
func (r *reader) exportersOfEnvironment(t *Tracing) {
	otlp := func(name string) string {
		return cmp.Or(os.Getenv("OTEL_EXPORTER_OTLP_TRACES_"+name), os.Getenv("OTEL_EXPORTER_OTLP_"+name))
	}
	names := os.Getenv("OTEL_TRACES_EXPORTER")
	if names == "" && otlp("ENDPOINT") != "" {
		names = "otlp"
	}
	for name := range strings.SplitSeq(names, ",") {
		switch name, protocol := strings.TrimSpace(name), otlp("PROTOCOL"); {
		case name == "", name == "none":
		case name == "console":
			t.Log = true
		case name != "otlp":
			r.warn("OTEL_TRACES_EXPORTER has %q, which has no effect; known are otlp, console and none", name)
		case protocol == "grpc":
			t.GRPC.Enable = true
		case protocol == "", protocol == "http/protobuf":
			t.HTTP.Enable = true
		default:
			r.warn("no spans are exported by OTLP, because its protocol is set to %q; known are grpc and http/protobuf", protocol)
		}
	}
}
