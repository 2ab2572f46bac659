package journal

// The files of streams count toward their tenant's share of the disk. All of this runs on the journal's goroutine.

import "yr/pkg/yr"

// minReplaced is the size from which the files of a stream that is consumed to its end are worth replacing.
const minReplaced = 64 << 10

func (j *Journal) bill(l *log) {
	var size int64
	for _, f := range l.files {
		size += f.size
	}
	j.opt.Shares.Add(l.key.Tenant, size-l.billed)
	l.billed = size
}

// isConsumed reports whether a new file would let all others go.
func (l *log) isConsumed(given uint64) bool { return given >= l.upTo && l.billed >= minReplaced }

// checkShare fails if a tenant has no room. A stream keeps its last file until that is full, so the tenant's consumed
// streams are then committed again, which replaces their files.
func (j *Journal) checkShare(tenant yr.Tenant) error {
	err := j.opt.Shares.Admit(tenant, 1)
	if err == nil {
		return nil
	}
	var consumed []*log
	j.mu.Lock()
	for _, l := range j.logs {
		if l.key.Tenant == tenant && l.isConsumed(l.given) {
			consumed = append(consumed, l)
		}
	}
	j.mu.Unlock()
	for _, l := range consumed {
		j.requeue(l)
	}
	return err
}
