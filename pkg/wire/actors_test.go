package wire

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
)

func TestAnActorCallHasThreeLinesAndAPayload(t *testing.T) {
	body := []byte("/actors/Cart/ada/add?noted=1\nshop\n\n[1,\n2]")
	request, err := DecodeActorCall(body)
	require.NoError(t, err)
	clear(body) // the next read reuses it
	require.Equal(t, ActorRequest{"/actors/Cart/ada/add?noted=1", "shop", "", []byte("[1,\n2]")}, request)

	_, err = DecodeActorCall([]byte("/actors/Cart/ada/add\nshop\n"))
	require.Equal(t, yr.FrameMalformed, yr.CodeOf(err))
}

func TestALongActorReplyContinuesInFurtherFrames(t *testing.T) {
	for size, wantFlags := range map[int][]uint8{0: {0}, actorReplyPart: {0}, actorReplyPart + 1: {Continued, 0}} {
		body := bytes.Repeat([]byte{'x'}, size)
		var flags []uint8
		var joined []byte
		_, err := While(AppendActorReply(nil, 7, 200, body), func(Type) bool { return true }, func(h Header, part []byte) error {
			require.Equal(t, uint64(7), h.Corr)
			flags, joined = append(flags, h.Flags), append(joined, part...)
			return nil
		})
		require.NoError(t, err)
		require.Equal(t, wantFlags, flags)
		require.Equal(t, append(body, 200, 0), joined)
	}
}
