package secondlevel

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/durable"
)

var twoChunks = strings.Repeat("x", chunkBytes+1)

// stored lists the records under a prefix, once nothing is being removed.
func stored(t *testing.T, r *records, prefix string) (keys []string) {
	r.collecting.Wait()
	for record, err := range durable.All(t.Context(), r.store, prefix) {
		require.NoError(t, err)
		keys = append(keys, record.Key)
	}
	return keys
}

func stage(t *testing.T, l Level, value string) Staged {
	staged, err := l.Stage(t.Context(), key("k"), uint64(len(value)), strings.NewReader(value))
	require.NoError(t, err)
	return staged
}

func TestChunksGoWithTheirValue(t *testing.T) {
	r := newRecords(memoryStore(t), nil)
	for _, version := range []uint64{1, 3, 2} {
		put(t, r, key("k"), version, twoChunks)
		require.Len(t, stored(t, r, chunksPrefix), 2)
	}
	require.NoError(t, r.Expire(t.Context(), key("k"), 3, 77))
	reads(t, r, key("k"), 3, twoChunks)
	require.NoError(t, r.Delete(t.Context(), key("k"), 3))
	require.Empty(t, stored(t, r, "keys/"))
}

func TestAStagedValueCountsFromItsCommit(t *testing.T) {
	everywhere(t, func(t *testing.T, _ place, l Level) {
		put(t, l, key("k"), 1, "old")
		staged := stage(t, l, twoChunks)
		reads(t, l, key("k"), 0, "old")
		if staged != nil {
			require.NoError(t, staged.Commit(t.Context(), Meta{Version: 2, Size: chunkBytes + 1}))
			stage(t, l, twoChunks+"!").Discard()
			reads(t, l, key("k"), 0, twoChunks)
		}
	})
}

func TestAnAbandonedUploadIsRemovedAndCannotBeCommitted(t *testing.T) {
	r := newRecords(memoryStore(t), nil)
	put(t, r, key("k"), 1, twoChunks)
	staged := stage(t, r, twoChunks+"!")
	require.NoError(t, r.collectOrphans(t.Context()))
	require.Len(t, stored(t, r, chunksPrefix), 4, "its writer may be at work")
	for _, expired := range stored(t, r, activePrefix) {
		require.NoError(t, durable.Delete(t.Context(), r.store, expired))
	}
	require.NoError(t, r.collectOrphans(t.Context()))
	require.Len(t, stored(t, r, chunksPrefix), 2)
	require.ErrorIs(t, staged.Commit(t.Context(), Meta{Version: 2, Size: chunkBytes + 2}), errAbandoned)
	reads(t, r, key("k"), 0, twoChunks)
}

func TestAValueThatIsReplacedWhileItIsRead(t *testing.T) {
	r := newRecords(memoryStore(t), nil)
	put(t, r, key("k"), 1, twoChunks)
	var buffer []byte
	_, err := r.Get(t.Context(), key("k"), 1, func(size uint64) ([]byte, error) {
		if buffer == nil {
			put(t, r, key("k"), 2, "new")
			r.collecting.Wait()
		}
		buffer = make([]byte, size)
		return buffer, nil
	})
	require.NoError(t, err)
	require.Equal(t, "new", string(buffer))
}

func TestAMissingChunkIsDamage(t *testing.T) {
	r := newRecords(memoryStore(t), nil)
	put(t, r, key("k"), 1, twoChunks)
	require.NoError(t, durable.Delete(t.Context(), r.store, stored(t, r, chunksPrefix)[1]))
	_, _, err := get(t, r, key("k"), 1)
	require.ErrorIs(t, err, ErrDamaged)
}
