package workers

// A worker can copy the results that it holds back for a batch to its progress page, where they survive its crash.

import (
	"bytes"
	"encoding/binary"
	"os"

	"yr/agent/objects"
	"yr/pkg/wire"
	"yr/pkg/yr"
)

// Positions on the progress page; see pkg/wire/PROTOCOL.md.
const (
	copiesEndOffset   = 24
	readsCopiesOffset = 32
	copiesOffset      = 64
	copiesLimit       = 4096
)

// allowCopies tells a worker that this daemon reads the copies. If the write fails, the worker sends each result at once.
func allowCopies(page *os.File) { _, _ = page.WriteAt([]byte{1}, readsCopiesOffset) }

// takeUnsent handles the results on the page of a worker whose session has ended.
func (p *localProcess) takeUnsent(maker *objects.Client) {
	isResult := func(t wire.Type) bool { return t == wire.ResultType }
	// After a malformed copy, the remaining calls fail or are retried as if they had no copies.
	_, _ = wire.While(readCopies(p.page), isResult, func(h wire.Header, body []byte) error {
		id, values, _, err := wire.DecodeResult(body, nil)
		if err == nil && h.Flags == 0 && isSelfContained(values) && p.w.owesResult(id) {
			values[0].Data = bytes.Clone(values[0].Data) // so that an object does not keep the whole page
			p.w.frames.Result(h.Corr, id, values, maker)
		}
		return err
	})
}

// owesResult reports whether the worker has an unanswered call. This excludes copies of results that were also sent,
// and the IDs of other tenants.
func (w *Worker) owesResult(id yr.ID) bool {
	p := w.relayed()
	if p == nil {
		return w.table.opt.Calls.Get(id).RunsOn(w)
	}
	for running := range p.relay.Running() {
		if running == id {
			return true
		}
	}
	return false
}

// isSelfContained reports whether a result is one value that refers to no memory and no object.
func isSelfContained(values []wire.Value) bool {
	return len(values) == 1 && values[0].Kind == wire.Inline && len(values[0].Contains) == 0
}

// readCopies returns the frames on a page. It returns none while the page changes, because the process is then alive,
// and repeats its results when it reconnects.
func readCopies(page *os.File) []byte {
	var first, second [copiesLimit]byte
	if _, err := page.ReadAt(first[:], 0); err != nil {
		return nil
	}
	end := binary.LittleEndian.Uint64(first[copiesEndOffset:])
	if end <= copiesOffset || end > copiesLimit {
		return nil
	}
	if _, err := page.ReadAt(second[:], 0); err != nil || first != second {
		return nil
	}
	return first[copiesOffset:end]
}
