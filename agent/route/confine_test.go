package route

import (
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/wire"
	"yr/pkg/yr"
)

func TestASandboxOnlyResponds(t *testing.T) {
	result := wire.AppendResult(nil, 1, yr.NewID(), nil)
	require.NoError(t, checkSandboxFrames(result))
	for _, kind := range []wire.Type{wire.CallType, wire.Create, wire.Get, wire.Read, wire.Lease, wire.KeyGetType, wire.StreamOpen, wire.RecordAsk} {
		require.Equal(t, yr.Unauthorized, yr.CodeOf(checkSandboxFrames(wire.AppendEmpty(result, kind, 0))))
	}
}
