package wire

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// pickle.dumps((1, b"x", "KeyError: 1", "text"), protocol=5)
const pickledException = "\x80\x05\x95\x1f\x00\x00\x00\x00\x00\x00\x00(K\x01C\x01x\x94\x8c\x0bKeyError: 1\x94\x8c\x04text\x94t\x94."

func FuzzExceptionSummary(f *testing.F) {
	require.Equal(f, "KeyError: 1", ExceptionSummary([]byte(pickledException)))
	for n := range len(pickledException) {
		f.Add([]byte(pickledException[:n]))
	}
	f.Fuzz(func(t *testing.T, b []byte) { require.Contains(t, string(b), ExceptionSummary(b)) })
}
