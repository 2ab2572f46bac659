package keys

// A home tells the replica that a durable update is saved, or that a tombstone is gone, only after a short delay.
// No response depends on that news: a replica that takes over without it saves or deletes the key again.
// So many updates share one frame and its acknowledgement, and a key that has changed again needs none.

import (
	"time"

	"yr/pkg/yr"
)

// ConfirmDelay is how long confirmations gather. Tick is due that long after a save or a deletion has ended.
const ConfirmDelay = 20 * time.Millisecond

// confirmation says that the second level has a version of a key, or has lost the key if the version is 0.
type confirmation struct {
	slot    yr.Slot
	key     string
	version uint64
}

// confirmLater has a confirmation sent within ConfirmDelay.
func (rp *replicator) confirmLater(at yr.Slot, key []byte, version uint64) {
	if !rp.slots[at].replicated() {
		return
	}
	if len(rp.confirmations) == 0 {
		rp.late.add(rp.now+ConfirmDelay.Milliseconds(), rp.sendConfirmations)
	}
	rp.confirmations = append(rp.confirmations, confirmation{at, string(key), version})
}

// sendConfirmations copies what the table has now, so a late confirmation never replaces a newer record.
func (rp *replicator) sendConfirmations() {
	if len(rp.confirmations) == 0 {
		return
	}
	for _, c := range rp.confirmations {
		key := []byte(c.key)
		switch r, exists := rp.records.table.Get(c.slot, key); {
		case !rp.slots[c.slot].open:
		case exists && r.Version == c.version:
			rp.tell(c.slot, copyPut, key, &r)
		case !exists && c.version == 0:
			rp.tell(c.slot, copyDelete, key, nil)
		}
	}
	rp.confirmations = nil
	rp.promise.forget()
	rp.flushCopies()
}
