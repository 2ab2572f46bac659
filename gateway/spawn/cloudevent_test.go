package spawn

import (
	"testing"

	"github.com/stretchr/testify/require"

	"yr/workloads/actors"
)

func TestDecodeCloudEvent(t *testing.T) {
	const head, packed = "\x0a\x03joe\x12\x03set", "\x09\x0a\x03a/B\x12\x02\x08\x01" // id and source; an Any with its length
	message := actors.Value{Type: "a/B", Data: []byte("\x08\x01")}
	for body, want := range map[string]actors.Value{
		head + "\x32" + packed: message, head + "\x42" + packed: message, head: {Type: actors.Nothing},
	} {
		got, err := DecodeCloudEvent([]byte(body))
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
	for _, body := range []string{"", `{"id": "joe"}`, head + "\x3a\x01x", head + "\x32\x01x", head + "\x32\x09"} {
		_, err := DecodeCloudEvent([]byte(body))
		require.ErrorIs(t, err, errNoCloudEvent, "%q", body)
	}
}
