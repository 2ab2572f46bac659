package route

import (
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

func TestASandboxOnlyResponds(t *testing.T) {
	result := wire.AppendResult(nil, 1, yr.NewID(), nil)
	require.NoError(t, checkSandboxFrames(result))
	for _, kind := range []wire.Type{wire.CallType, wire.Create, wire.Get, wire.Read, wire.Lease, wire.KeyGetType, wire.StreamOpen, wire.RecordAsk} {
		require.Equal(t, yr.Unauthorized, yr.CodeOf(checkSandboxFrames(wire.AppendEmpty(result, kind, 0))))
	}
}

func TestAnUntrustedSessionCannotBypassFairShares(t *testing.T) {
	trusted, untrusted := &Session{}, &Session{tenant: "shop"}
	require.NoError(t, untrusted.confineOptions(&wirepb.Options{}))
	for _, o := range []*wirepb.Options{{Account: "service price"}, {Priority: 1}} {
		require.NoError(t, trusted.confineOptions(o))
		require.Equal(t, yr.Unauthorized, yr.CodeOf(untrusted.confineOptions(o)))
	}
}
