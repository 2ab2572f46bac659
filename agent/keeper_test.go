package agent

import (
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/durable/engine"
	"yr/pkg/yr"
)

func TestAFormerHomeCannotTakeTheRecordOfAnInstanceBack(t *testing.T) {
	records, ctx, id := engine.NewMemory(), t.Context(), yr.NewID()
	require.NoError(t, records.Open(ctx))
	defer records.Close(ctx)
	on := func(node yr.Node) keeper { return keeper{records, node, (&Options{Node: node}).stampRecord} }

	require.NoError(t, on("a").Keep(ctx, id, nil, ""))
	require.NoError(t, on("b").Keep(ctx, id, nil, "a"))
	require.ErrorContains(t, on("a").Keep(ctx, id, nil, ""), "node b has taken it over")
	require.NoError(t, on("b").Keep(ctx, id, nil, ""))
}
