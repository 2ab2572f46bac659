package journal

// A stream that nobody writes has no open file, no buffer, and no large file of consumed elements.

import "time"

const (
	// idleAfter is how long a stream must be without a write to count as idle. It is noticed within twice that time.
	idleAfter = time.Second
	// maxOpenFiles is how many streams keep their files open between two writes.
	maxOpenFiles = 32
	// maxConsumedBytes is the largest file that an idle stream keeps although nobody needs its elements.
	maxConsumedBytes = 64 << 10
)

// noteWrite follows each write of a log.
func (j *Journal) noteWrite(l *log) {
	j.active[l] = true
	if len(j.active) > maxOpenFiles {
		l.closeFile()
	}
	if j.idleDue == nil {
		j.idleDue = time.After(idleAfter)
	}
}

// releaseIdle frees what the logs hold that were not written since its last call.
func (j *Journal) releaseIdle() {
	j.idleDue = nil
	for l, written := range j.active {
		if written {
			j.active[l] = false
			continue
		}
		delete(j.active, l)
		l.closeFile()
		j.mu.Lock()
		if l.spare = nil; len(l.out) == 0 {
			l.out = nil
		}
		isConsumed := l.given >= l.last && l.size-l.begun > maxConsumedBytes
		j.mu.Unlock()
		if isConsumed { // the next commit begins another file, and deletes this one
			l.release()
			j.requeue(l)
		}
	}
	if len(j.active) > 0 {
		j.idleDue = time.After(idleAfter)
	}
}
