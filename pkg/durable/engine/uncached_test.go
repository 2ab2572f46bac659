package engine

import (
	"crypto/sha256"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestBlobsOfAnySizeAndAlignmentAreStoredWhole(t *testing.T) {
	b, err := openBlobs(t.TempDir(), nil)
	require.NoError(t, err)
	data := make([]byte, uncachedUnit+9)
	_, _ = rand.NewChaCha8([32]byte{}).Read(data)
	for _, value := range [][]byte{data, data[1:], data[:uncachedUnit], data[:uncachedUnit-1]} {
		of := sha256.Sum256(value)
		require.NoError(t, b.put(of, value, pin{}))
		_, err := b.read(of) // it compares the sum
		require.NoError(t, err)
	}
}
