package telemetry

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
)

func TestLargeSpansAreExportedInRequestsThatACollectorTakes(t *testing.T) {
	for size, most := range map[int]int{10: 512, 16 << 10: (4 << 20) / (16 << 10), 3 << 20: 1} {
		text := attribute.String("text", strings.Repeat("x", size))
		spans := make(tracetest.SpanStubs, 512)
		for i := range spans {
			spans[i].Attributes = []attribute.KeyValue{text}
		}
		count := spansPerRequest(spans.Snapshots())
		require.LessOrEqual(t, count, most)
		require.Greater(t, count, most/4)
	}
}
