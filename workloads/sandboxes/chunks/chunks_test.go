package chunks

import (
	"bytes"
	"context"
	"io"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"

	"yr/pkg/durable"
	"yr/pkg/durable/engine"
)

func newSet(t *testing.T) Set {
	records := engine.NewMemory()
	require.NoError(t, records.Open(t.Context()))
	t.Cleanup(func() { _ = records.Close(context.Background()) })
	return Set{records, "shop/box"}
}

func noise(seed byte, size int) []byte {
	data := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{seed}).Read(data)
	return data
}

func store(t *testing.T, s Set, content []byte) (*Writer, *Stream) {
	w, err := s.Begin(t.Context())
	require.NoError(t, err)
	stream, err := w.Store(t.Context(), bytes.NewReader(content), math.MaxInt64)
	require.NoError(t, err)
	return w, stream
}

func requireContent(t *testing.T, s Set, stream *Stream, want []byte) {
	t.Helper()
	var got bytes.Buffer
	require.NoError(t, s.Read(t.Context(), stream, &got))
	require.True(t, bytes.Equal(want, got.Bytes()))
}

func storedBytes(t *testing.T, s Set) (sum int) {
	for r, err := range durable.All(t.Context(), s.Records, "sandbox-") {
		require.NoError(t, err)
		sum += len(r.Key) + len(r.Value)
	}
	return sum
}

func keep(stream *Stream) func() (*Stream, error) {
	return func() (*Stream, error) { return stream, nil }
}

func TestAnInsertionAddsLittleAndTrimKeepsOneStream(t *testing.T) {
	s, first := newSet(t), noise(1, 6<<20)
	_, old := store(t, s, first)
	before, second := storedBytes(t, s), slices.Concat(first[:1000], []byte("ab"), first[1000:3<<20])
	_, current := store(t, s, second)
	require.Less(t, storedBytes(t, s)-before, 400<<10)
	requireContent(t, s, old, first)

	require.NoError(t, s.Trim(t.Context(), keep(current)))
	requireContent(t, s, current, second)
	require.InDelta(t, len(second), storedBytes(t, s), 32<<10)
	require.ErrorContains(t, s.Read(t.Context(), old, io.Discard), "missing or damaged")
	require.NoError(t, s.Trim(t.Context(), keep(nil)))
	require.Zero(t, storedBytes(t, s))
}

func TestStreamsOfAnyLength(t *testing.T) {
	s := newSet(t)
	for _, size := range []int{0, 1, minChunk, maxChunk, maxChunk + 1, 5 * maxChunk} {
		for _, content := range [][]byte{noise(2, size), make([]byte, size)} {
			_, stream := store(t, s, content)
			requireContent(t, s, stream, content)
		}
	}
}

func TestAStreamThatBreaksOrIsTooLargeFails(t *testing.T) {
	w, _ := store(t, newSet(t), nil)
	_, err := w.Store(t.Context(), iotest.TimeoutReader(bytes.NewReader(noise(1, 100))), 1<<20)
	require.ErrorIs(t, err, iotest.ErrTimeout)
	_, err = w.Store(t.Context(), bytes.NewReader(noise(1, 2<<20)), 1<<20)
	require.ErrorContains(t, err, "exceed 1 MB")
}

func TestWritersExcludeRemovalsButNotEachOther(t *testing.T) {
	s, ctx, content := newSet(t), t.Context(), noise(1, 1000)
	first, stream := store(t, s, content)
	second, _ := store(t, s, content)
	err := s.Trim(ctx, func() (*Stream, error) { return nil, first.SetLabel(ctx, []byte("done")) })
	require.ErrorIs(t, err, ErrConflict)
	label, _ := s.Label(ctx)
	require.Equal(t, "done", string(label))
	requireContent(t, s, stream, content)

	require.NoError(t, s.Trim(ctx, keep(nil)))
	store(t, s, nil)
	require.ErrorIs(t, second.SetLabel(ctx, []byte("done")), ErrConflict, "its chunks are gone")
}
