package cluster

// The version with which a leader's slot maps begin. The versions of keys and the fences of locks derive from it, so it
// must be above those of all earlier leaders, even of the leaders that a restored registry knows nothing about.

import (
	"cmp"
	"time"
)

const (
	// SlotEpochShift is where the epoch stands in a map's version, in a cluster that was never restored.
	SlotEpochShift = 12
	// skippedEpochs is how far a new cluster's epoch is ahead of its source's. A directory or bucket may have versions
	// that the source wrote after its backup.
	skippedEpochs = 256

	// A restore begins at one version for each restoreTickMillis since restoreOriginMillis, a Unix time. The restored
	// cluster's leaders add only one for each second, so a later restore of any backup begins above them.
	restoreOriginMillis = 1_750_000_000_000
	restoreTickMillis   = 250
	// maxClockVersion keeps fences positive in Java. A clock that would exceed it, from 2042 on, is ignored.
	maxClockVersion = 1<<31 - 1<<24
)

// next returns the record of the following leader.
func (r epochRecord) next(now time.Time) epochRecord {
	next := epochRecord{V: formatVersion, Epoch: r.Epoch + 1}
	if r.SlotVersion == 0 {
		return next
	}
	version := r.SlotVersion + uint64(max(now.Unix()-r.SlotTime, 0))
	if version > maxClockVersion {
		return next.withSlotVersion(r.SlotVersion, r.SlotTime)
	}
	return next.withSlotVersion(version, max(now.Unix(), r.SlotTime))
}

// restored returns the record with which a new cluster begins. If the clock is certainly wrong, only the skipped
// epochs put that cluster ahead of its source.
func (r epochRecord) restored(now time.Time) epochRecord {
	next := epochRecord{V: formatVersion, Epoch: r.Epoch + skippedEpochs}
	byClock := uint64(max(now.UnixMilli()-restoreOriginMillis, 0)) / restoreTickMillis
	if least := cmp.Or(r.SlotVersion, next.Epoch<<SlotEpochShift); least <= byClock && byClock <= maxClockVersion {
		return next.withSlotVersion(byClock, now.Unix())
	}
	return next
}

// withSlotVersion also raises the epoch, because a leader of 0.5.0 derives its versions from that alone.
func (r epochRecord) withSlotVersion(version uint64, at int64) epochRecord {
	r.SlotVersion, r.SlotTime, r.Epoch = version, at, max(r.Epoch, version>>SlotEpochShift)
	return r
}
