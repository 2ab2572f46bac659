package keys

import (
	"hash/crc32"

	"yr/agent/spill"
)

// recentReads has hashes of keys whose values are objects too small for their node's list of recent uses. A replica, or
// the value's node, chooses such keys for eviction without seeing their reads. The home therefore declines once if the
// key was read since the last such request. A collision only forgets a read.
type recentReads [1 << 14]uint32

// hot: every large value that is read.
func (r *recentReads) note(key []byte, size uint64) {
	if size < spill.MinSize {
		entry, hash := r.entry(key)
		*entry = hash
	}
}

// take reports whether a key was read, and forgets that.
func (r *recentReads) take(key []byte) bool {
	entry, hash := r.entry(key)
	if *entry != hash {
		return false
	}
	*entry = 0
	return true
}

func (r *recentReads) entry(key []byte) (entry *uint32, hash uint32) {
	hash = crc32.ChecksumIEEE(key) | 1
	return &r[hash>>1%uint32(len(r))], hash
}
