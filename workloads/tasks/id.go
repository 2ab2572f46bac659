package tasks

import (
	"encoding/binary"
	"encoding/hex"
	"strconv"
	"strings"
)

// Queue is the number of a function of a version. None is given twice.
type Queue uint32

// ID names an invocation: "inv-", then in hex its queue, the complement of its place in that queue, and 32 random bits.
// So the IDs of a function sort together, the newest first, and lists need no index.
type ID string

// NewID makes one. A place is about the time of the start, and grows also when the clock does not.
func NewID(q Queue, sequence Time, random uint32) ID {
	var b [16]byte
	binary.BigEndian.PutUint32(b[:], uint32(q))
	binary.BigEndian.PutUint64(b[4:], ^uint64(max(sequence, 0)))
	binary.BigEndian.PutUint32(b[12:], random)
	return ID("inv-" + hex.EncodeToString(b[:]))
}

// Prefix is what the IDs of a queue begin with.
func (q Queue) Prefix() string { return string(NewID(q, 0, 0)[:12]) }

// Valid reports whether id has that form, which the other methods need.
func (id ID) Valid() bool {
	return len(id) == 36 && id[:4] == "inv-" && strings.TrimLeft(string(id[4:]), "0123456789abcdef") == ""
}

// Queue is the first part.
func (id ID) Queue() Queue {
	n, _ := strconv.ParseUint(string(id[4:12]), 16, 32)
	return Queue(n)
}

// Sequence is the second part.
func (id ID) Sequence() Time {
	n, _ := strconv.ParseUint(string(id[12:28]), 16, 64)
	return Time(^n) //nolint:gosec // it was one
}

// SortKey orders invocations of all queues, the newest first.
func (id ID) SortKey() string { return string(id[12:]) }
