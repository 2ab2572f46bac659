// Package secondlevel is the second level of keys: values kept where the loss of every
// node's memory does not reach them. It is used by the homes of keys, which decide
// what is written and number the versions.
//
// Three things keep values: the cluster's records, a directory that all nodes share,
// and a bucket of an S3-compatible store. New chooses by configuration.
//
// A version, once written, never changes, and a later one wins whenever both are
// there. So a home that lost its office while it was writing does no harm: what comes
// late is older. One thing is not caught: a write that arrives after the deletion of
// a later version is there again. A home that expects such a write therefore puts a
// tombstone first, and deletes it later (agent/keys/latesaves.go).
package secondlevel

import (
	"context"
	"io"

	"yr/pkg/yr"
)

// Level keeps values. All methods are safe for concurrent use; for one key the home
// orders them. Errors have codes: DiskFull, DiskFailed (also: damaged), Unauthorized,
// ObjectNotFound, and those of ctx and of the way to the store.
type Level interface {
	// Put keeps m.Size bytes of value under m.Version. They are durable when it returns.
	// Earlier versions are removed; if there is a later one, that stays and Put succeeds.
	Put(ctx context.Context, k Key, m Meta, value io.ReaderAt) error

	// Stage does the slow part of Put for a value over RecordsMost that has no version yet, and will have no Extra.
	// The key stays as it is. A bucket cannot do that, and returns nil.
	Stage(ctx context.Context, k Key, size uint64, value io.ReaderAt) (Staged, error)

	// Get reads that version, or a later one if it is gone; 0: the latest. room is
	// called for where the value is to lie, and again if the value is replaced meanwhile. It is
	// whole and undamaged in the last room when Get returns without an error.
	Get(ctx context.Context, k Key, version uint64, room func(size uint64) ([]byte, error)) (Meta, error)

	// Expire changes when a version expires. Nothing here goes by itself: whoever
	// decides about the key deletes it.
	Expire(ctx context.Context, k Key, version uint64, expires int64) error

	// Delete removes all versions up to this one. Deleting what is not there succeeds.
	Delete(ctx context.Context, k Key, upTo uint64) error

	// Load calls f with the latest version of every key of some slots, one after another
	// and in any order, for a home that knows nothing. It reads no large values. Damaged ones
	// are left out and are the error at the end; an error of f ends it.
	Load(ctx context.Context, first, last yr.Slot, f func(k Key, m Meta) error) error

	// List is Load for the keys of one slot that begin with a prefix. It reads the heads of those keys only.
	List(ctx context.Context, slot yr.Slot, prefix string, f func(k Key, m Meta) error) error

	// Stat describes the latest version of a key, without reading a large value.
	Stat(ctx context.Context, k Key) (Meta, error)

	// Close ends what goes on in the background.
	Close(ctx context.Context) error
}

// Staged is a value that is on disk and not yet its key's. One of its methods is called, once.
type Staged interface {
	// Commit does the rest of Put.
	Commit(ctx context.Context, m Meta) error
	Discard()
}

// Key is the full name of a key, its tenant included, and the slot that it hashes to.
type Key struct {
	Slot yr.Slot
	Name string
}

// Meta is what belongs to a value, as in the table of keys (store/binding).
type Meta struct {
	Version                  uint64 // not 0
	Expires                  int64  // milliseconds of the Unix clock; 0: never
	Mode, Consistency, Flags uint8
	Size                     uint64 // of the value
	Extra                    []byte
}
