package keys

// Receipts make an increment safe to repeat. A counter has one for each of its latest callers. They are a part of its
// record, so they are replicated, saved and rolled back together with the sum.

import (
	"encoding/binary"
	"slices"
	"time"

	"yr/pkg/wire"
	"yr/pkg/yr"
)

const (
	maxReceipts = 128
	receiptTTL  = 600_000 // ms
	// repetitionDelay is how long, in ms, a repetition may have been on its way after its caller has given it an age.
	repetitionDelay = 60_000
	// receiptsName is the first byte of the last name in Record.Extra, if that has the receipts. No key begins with it.
	receiptsName = 0
	receiptBytes = 32
)

// Attempt identifies an increment, so that its repetitions count once.
type Attempt struct {
	Caller   uint64        // 0: the increment is never repeated
	Sequence uint64        // grows with each new increment of the caller
	Age      time.Duration // since the first attempt; 0: this is the first
}

// receipt is the last increment of a caller. In a request, time is that of the first attempt, or 0 for that attempt.
type receipt struct {
	caller, sequence uint64
	time, sum        int64
}

// receipts are those of one counter.
type receipts struct {
	forgotten int64     // the time of the newest receipt that was dropped
	list      []receipt // the oldest first
}

// splitExtra returns the nested keys and the encoded receipts of a record. Both are lists of names.
func splitExtra(extra []byte) (nested, encoded []byte) {
	for rest := extra; len(rest) > 0; {
		name, after, err := wire.NextKey(rest)
		if err != nil {
			break
		}
		if len(name) > 0 && name[0] == receiptsName {
			return extra[:len(extra)-len(rest)], rest
		}
		rest = after
	}
	return extra, nil
}

func appendNumbers(dst []byte, numbers ...int64) []byte {
	for _, number := range numbers {
		dst = binary.LittleEndian.AppendUint64(dst, uint64(number)) //nolint:gosec // numberAt converts it back
	}
	return dst
}

func numberAt(b []byte) int64 { return int64(binary.LittleEndian.Uint64(b)) } //nolint:gosec // see appendNumbers

func (r receipt) append(dst []byte) []byte {
	dst = binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(dst, r.caller), r.sequence)
	return appendNumbers(dst, r.time, r.sum)
}

func decodeReceipt(b []byte) receipt {
	return receipt{binary.LittleEndian.Uint64(b), binary.LittleEndian.Uint64(b[8:]), numberAt(b[16:]), numberAt(b[24:])}
}

func receiptsOf(r *Record) (all receipts) {
	_, encoded := splitExtra(r.Extra)
	if len(encoded) == 0 {
		return all
	}
	name, _, _ := wire.NextKey(encoded)
	if len(name) < 1+8 {
		return all
	}
	all.forgotten = numberAt(name[1:])
	for rest := name[1+8:]; len(rest) >= receiptBytes; rest = rest[receiptBytes:] {
		all.list = append(all.list, decodeReceipt(rest))
	}
	return all
}

// with returns the encoded receipts after another increment.
func (all receipts) with(latest receipt) []byte {
	list := append(slices.DeleteFunc(all.list, func(r receipt) bool { return r.caller == latest.caller }), latest)
	forgotten := all.forgotten
	for len(list) > maxReceipts || list[0].time < latest.time-receiptTTL {
		forgotten, list = max(forgotten, list[0].time), list[1:]
	}
	name := appendNumbers([]byte{receiptsName}, forgotten)
	for _, r := range list {
		name = r.append(name)
	}
	return wire.AppendKey(nil, name)
}

// find returns the receipt of an increment that has counted already, or nil.
func (all receipts) find(request receipt) (*receipt, yr.Code) {
	at := slices.IndexFunc(all.list, func(r receipt) bool { return r.caller == request.caller })
	mayBeForgotten := request.time != 0 && all.forgotten >= request.time-repetitionDelay
	switch {
	case at < 0 && mayBeForgotten, at >= 0 && all.list[at].sequence > request.sequence:
		return nil, codeNoReceipt
	case at >= 0 && all.list[at].sequence == request.sequence:
		return &all.list[at], yr.OK
	}
	return nil, yr.OK
}

// assumeDeletedReceipts is for a slot that has lost its daemons, which alone knew what counters were deleted.
// Increments that begin later are not affected.
func (e *env) assumeDeletedReceipts(s *slot) {
	s.deletedReceipts = max(s.deletedReceipts, e.wall-repetitionDelay)
}

// noteDeletedReceipts is called before a record is removed.
func (rp *replicator) noteDeletedReceipts(at yr.Slot, r *Record) {
	list, s := receiptsOf(r).list, &rp.slots[at]
	if len(list) > 0 && r.Object != Withdrawn {
		s.deletedReceipts = max(s.deletedReceipts, list[len(list)-1].time)
		rp.tellDeletedReceipts(s, at)
	}
}

func (rp *replicator) tellDeletedReceipts(s *slot, at yr.Slot) {
	if s.deletedReceipts != 0 {
		rp.copyChange(s, &wire.KeyItem{Code: copyDeletedReceipts, Index: uint32(at), Record: true, Expires: s.deletedReceipts})
	}
}
