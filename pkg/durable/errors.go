package durable

import (
	"errors"

	"yr/pkg/yr"
)

// The errors of a Store, to be tested with errors.Is. After every one but
// ErrUnknown the transaction was not and will not be applied.
var (
	// ErrUnknown: the transaction was sent and its answer did not come in time. It
	// may have been applied, or still be applied, or not. Read to find out.
	ErrUnknown = yr.E("records", yr.Communication, "the outcome is unknown: no answer came from a majority in time")
	// ErrUnavailable: no leader answered in time, or the caller gave up before; nothing
	// was done.
	ErrUnavailable = yr.E("records", yr.InitConnection, "no leader is known; nothing was done")
	// ErrNotLeader: this voter does not lead; nothing was done. See engine.NotLeaderError.
	ErrNotLeader = yr.E("records", yr.Communication, "this voter does not lead; nothing was done")
	// ErrLimit: the request is malformed or exceeds one of the limits.
	ErrLimit = yr.E("records", yr.ParamInvalid, "the request exceeds a limit")
	// ErrCompacted: the history after the given revision is gone; read the range again.
	ErrCompacted = yr.E("records", yr.ParamInvalid, "history begins later than the requested revision; read the range and watch after its revision")
	// ErrLeaseGone: the lease has ended, or never existed.
	ErrLeaseGone = yr.E("records", yr.ObjectNotFound, "the lease has ended")
	// ErrCorrupt: stored bytes are not what was written, on every voter that could be asked.
	ErrCorrupt = yr.E("records", yr.DiskFailed, "stored bytes are corrupt")
	// ErrFailed: this voter's disk refused a write. It has stopped; the
	// others go on. Close it, repair the disk, Open it again.
	ErrFailed = yr.E("records", yr.DiskFailed, "this voter has stopped")
	// ErrClosed: the Store was closed.
	ErrClosed = yr.E("records", yr.Finalized, "the store is closed")
	// ErrFormat: bytes in the log, a snapshot or a backup are of another version or none of ours.
	ErrFormat = yr.E("records", yr.VersionMismatch, "unknown format")
)

// IsRefusal reports whether a transaction was refused because a disk is full or a tenant has reached its quota.
// Nothing was done, and the same transaction succeeds once there is space.
func IsRefusal(err error) bool { return yr.CodeOf(err) == yr.DiskFull && !errors.Is(err, ErrFailed) }
