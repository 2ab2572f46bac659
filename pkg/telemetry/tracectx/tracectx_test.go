package tracectx_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/telemetry/tracectx"
)

func TestTraceparent(t *testing.T) {
	for _, row := range []struct {
		name, text string
		ok         bool
	}{
		{"sampled", "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01", true},
		{"not sampled", "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-00", true},
		{"a later version", "cc-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01-what-comes-later", true},
		{"a later version without more", "cc-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01", true},
		{"a later version, glued", "cc-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01x", false},
		{"version 00 with more", "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01-x", false},
		{"version ff", "ff-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01", false},
		{"upper case", "00-4BF92F3577B34DA6A3CE929D0E0E4736-00f067aa0ba902b7-01", false},
		{"zero trace", "00-00000000000000000000000000000000-00f067aa0ba902b7-01", false},
		{"zero span", "00-4bf92f3577b34da6a3ce929d0e0e4736-0000000000000000-01", false},
		{"no digits", "00-4bf92f3577b34da6a3ce929d0e0e473g-00f067aa0ba902b7-01", false},
		{"short", "00-4bf92f3577b34da6", false},
		{"empty", "", false},
	} {
		t.Run(row.name, func(t *testing.T) {
			trace := tracectx.OfCaller(row.text, "")
			require.Equal(t, row.ok, !trace.IsZero())
			if row.ok && strings.HasPrefix(row.text, "00") {
				require.Equal(t, row.text, trace.String())
			}
		})
	}
	parent := tracectx.Span{TraceID: tracectx.NewTraceID(), Sampled: true}.Child()
	child := parent.Child()
	require.Equal(t, parent.TraceID, child.TraceID)
	require.NotEqual(t, parent.SpanID, child.SpanID)
	require.True(t, child.Sampled)
}

func FuzzParseTrace(f *testing.F) {
	f.Add("00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01")
	f.Add("cc-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-ff-x")
	f.Fuzz(func(t *testing.T, s string) {
		trace := tracectx.OfCaller(s, "")
		if trace.IsZero() {
			return
		}
		again := tracectx.OfCaller(trace.String(), "")
		require.Equal(t, trace, again)
		require.Equal(t, trace, tracectx.Decode(trace.Append(nil)))
		require.Equal(t, trace, tracectx.From(trace.Into(t.Context())))
	})
}
