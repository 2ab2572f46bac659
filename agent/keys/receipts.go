package keys

// Receipts make an update safe to repeat. A key has one for each of its latest callers. They are a part of its
// record, so they are replicated, saved and rolled back together with the value.

import (
	"encoding/binary"
	"math"
	"slices"
	"time"

	"yr/pkg/wire"
	"yr/pkg/yr"
)

const (
	maxReceipts = 128
	maxUnstored = 16      // of a slot
	receiptTTL  = 600_000 // ms
	// repetitionDelay is how long, in ms, a repetition may have been on its way after its caller has given it an age.
	repetitionDelay = 60_000
	// receiptsName is the first byte of the last name in Record.Extra, if that has the receipts. No key begins with it.
	receiptsName = 0
	receiptBytes = 32
)

// Attempt identifies an update, so that it is applied once however often it is sent.
type Attempt struct {
	Caller   uint64        // 0: the update is never repeated
	Sequence uint64        // grows with each new update of the caller
	Age      time.Duration // since the first attempt; 0: this is the first
}

// receipt is the last update of a caller. In a request, time is that of the first attempt, or 0 for that attempt.
type receipt struct {
	caller, sequence uint64
	time, sum        int64
}

// receipts are those of one key.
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

// with returns the encoded receipts after another update.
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

// find returns the receipt of an update that has been applied already, or nil.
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

// The sums of unstored receipts.
const (
	sumRefused = iota
	sumDeleted
)

// noteUnstored keeps the receipt of a conditional write that leaves no record to hold it, for as long as this home
// serves the slot. With it, a repeated deletion gets its result, and a first attempt that arrives after its repetition
// was refused is refused too.
func (n *Node) noteUnstored(at yr.Slot, request receipt, sum int64) {
	s := &n.slots[at]
	request.time, request.sum = n.wall, sum
	s.unstored = slices.DeleteFunc(s.unstored, func(r receipt) bool {
		return r.caller == request.caller || r.time < n.wall-receiptTTL
	})
	if len(s.unstored) == maxUnstored {
		s.unstored = slices.Delete(s.unstored, 0, 1)
	}
	s.unstored = append(s.unstored, request)
}

// refuseSwap returns the code of a conditional write whose key has another value.
func (n *Node) refuseSwap(at yr.Slot, request receipt) yr.Code {
	if isRepetition := request.time != 0; isRepetition {
		n.noteUnstored(at, request, sumRefused)
	}
	return codeMismatch
}

// noteDeletion is called before a conditional write deletes its key. A later home then knows that a receipt may be missing.
func (n *Node) noteDeletion(at yr.Slot, request receipt) {
	if request.caller != 0 {
		s := &n.slots[at]
		n.noteUnstored(at, request, sumDeleted)
		s.deletedReceipts = max(s.deletedReceipts, n.wall)
		n.replicas.tellDeletedReceipts(s, at)
	}
}

// findReceipt returns the receipt of an update that has had its result already, or nil and the key's receipts.
// The code is that of the earlier result.
func (n *Node) findReceipt(at yr.Slot, old *Record, request receipt) (earlier *receipt, all receipts, code yr.Code) {
	if request.caller == 0 {
		return nil, all, yr.OK
	}
	s := &n.slots[at]
	earlier, code = receipts{list: s.unstored, forgotten: math.MinInt64}.find(request)
	if earlier != nil && earlier.sum == sumRefused {
		code = codeMismatch
	}
	if earlier != nil || code != yr.OK {
		return earlier, all, code
	}
	all = receiptsOf(old)
	if len(all.list) == 0 { // an earlier key of this name may have had receipts
		all.forgotten = s.deletedReceipts
	}
	earlier, code = all.find(request)
	return earlier, all, code
}

// assumeDeletedReceipts is for a slot that has lost its daemons, which alone knew what keys were deleted.
// Updates that begin later are not affected.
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
