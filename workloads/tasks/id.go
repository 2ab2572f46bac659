package tasks

import (
	"encoding/binary"
	"encoding/hex"
	"strconv"
	"strings"
)

// Queue is the number of a function within a version. Numbers are unique in the cluster and never reused.
type Queue uint32

// ID identifies an invocation. It is "inv-" followed, in hex, by the queue, the complement of the sequence, and 32 random bits. The IDs of
// a function therefore sort together, newest first, and listing them needs no index.
type ID string

// NewID builds an ID. The sequence is roughly the cluster time of the creation, but always increases.
func NewID(q Queue, sequence Time, random uint32) ID {
	var b [16]byte
	binary.BigEndian.PutUint32(b[:], uint32(q))
	binary.BigEndian.PutUint64(b[4:], ^uint64(max(sequence, 0)))
	binary.BigEndian.PutUint32(b[12:], random)
	return ID("inv-" + hex.EncodeToString(b[:]))
}

// Prefix returns the common prefix of a queue's IDs.
func (q Queue) Prefix() string { return string(NewID(q, 0, 0)[:12]) }

// Valid reports whether id is well formed. The other methods require a valid ID.
func (id ID) Valid() bool {
	return len(id) == 36 && id[:4] == "inv-" && strings.TrimLeft(string(id[4:]), "0123456789abcdef") == ""
}

// Queue returns the queue in which the invocation was created.
func (id ID) Queue() Queue {
	n, _ := strconv.ParseUint(string(id[4:12]), 16, 32)
	return Queue(n)
}

// Sequence returns the invocation's position in that queue.
func (id ID) Sequence() Time {
	n, _ := strconv.ParseUint(string(id[12:28]), 16, 64)
	return Time(^n) //nolint:gosec // it was one
}

// SortKey orders invocations across queues, newest first.
func (id ID) SortKey() string { return string(id[12:]) }
