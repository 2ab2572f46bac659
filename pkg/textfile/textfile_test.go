package textfile

import (
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/textfile/textfiletest"
)

func TestEveryFormReadsAsUTF8(t *testing.T) {
	textfiletest.EachForm(t, "größe = 1\n", func(t *testing.T, path string) {
		text, err := Read(path)
		require.NoError(t, err)
		require.Equal(t, "größe = 1\r\n", string(text))
	})
}

func TestBytesWithoutAMarkStayUnlessTheyAreUTF16(t *testing.T) {
	for _, raw := range []string{"", "a", "# gr\xf6\xdfe"} {
		text, err := Decode("notes", []byte(raw))
		require.NoError(t, err)
		require.Equal(t, raw, string(text))
	}
	_, err := Decode("notes", []byte("a\x00b\x00"))
	require.ErrorIs(t, err, ErrEncoding)
	require.ErrorContains(t, err, "notes is neither")
}
