package frontend

import (
	"bufio"
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestATruncatedOrMalformedResponseIsAnError(t *testing.T) {
	read := func(frames string) ([]byte, error) {
		resp, err := readResponse(bufio.NewReader(strings.NewReader(frames)))
		if err != nil {
			return nil, err
		}
		defer resp.Body.Close()
		return io.ReadAll(resp.Body)
	}
	const complete = "\x07\x00\x00\x00200\na\nb" + "\x02\x00\x00\x00he" + "\x01\x00\x00\x00y" + "\x00\x00\x00\x00"
	body, err := read(complete)
	require.NoError(t, err)
	require.Equal(t, "hey", string(body))
	for size := range len(complete) {
		_, err := read(complete[:size])
		require.Error(t, err, "after %d bytes", size)
	}
	for _, head := range []string{"\x00\x00\x00\x00", "\x02\x00\x00\x0042", "\x05\x00\x00\x00200\na", "\xff\xff\xff\xff"} {
		_, err := read(head)
		require.ErrorIs(t, err, errResponseHead, "%q", head)
	}
}
