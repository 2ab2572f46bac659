package wire

import "yr/pkg/yr"

// What nodes say to each other about keys. Each body begins with the version of the
// slot map that the sender has: a node that has an older one handles the frame, and
// those after it, when it has that map too. Then there is a head, and items up to
// the end of the body. Keys stand with their tenant ("tenant$key") everywhere.

// KeyItem is what a frame between nodes says about one key. What the fields mean
// depends on the frame; those after Key are optional.
type KeyItem struct {
	Index  uint32
	Code   int32
	Number uint64
	Key    []byte

	Value  []byte // small values; not nil if there is one. Beside an Object: the ID of its second copy
	Object yr.ID  // or the object that has them
	Size   uint64
	Nested []byte // KeyNames

	Record                   bool // the next four are there
	Expires                  int64
	Mode, Consistency, Flags uint8

	Asked bool // the next two are there: the question that this comes from
	Tag   yr.Tag
	Order uint64
}

const (
	itemValue = 1 << iota
	itemObject
	itemNested
	itemRecord
	itemAsked

	itemHead   = 19
	recordLen  = 11
	askedLen   = yr.TagLen + 8
	objectLen  = yr.IDLen + 8
	homeHead   = 8
	askHead    = homeHead + 3*8 + 8 + yr.IDLen + 4
	answerHead = homeHead + 8
)

// AppendKeyItem appends an item.
//
// hot: once per key that another node decides about, or has a copy of.
func AppendKeyItem(dst []byte, i *KeyItem) []byte {
	var has byte
	switch {
	case !i.Object.IsZero():
		has = itemObject
		if len(i.Value) == yr.IDLen {
			has |= itemValue
		}
	case i.Value != nil:
		has = itemValue
	}
	if len(i.Nested) > 0 {
		has |= itemNested
	}
	if i.Record {
		has |= itemRecord
	}
	if i.Asked {
		has |= itemAsked
	}
	dst = le.AppendUint32(dst, i.Index)
	dst = le.AppendUint32(dst, uint32(i.Code)) //nolint:gosec // two's complement on purpose
	dst = le.AppendUint64(dst, i.Number)
	dst = AppendKey(append(dst, has), i.Key)
	if i.Record {
		dst = le.AppendUint64(dst, uint64(i.Expires)) //nolint:gosec // two's complement on purpose
		dst = append(dst, i.Mode, i.Consistency, i.Flags)
	}
	if i.Asked {
		dst = le.AppendUint64(append(dst, i.Tag[:]...), i.Order)
	}
	if has&itemObject != 0 {
		dst = le.AppendUint64(append(dst, i.Object[:]...), i.Size)
	}
	if has&itemValue != 0 {
		dst = append(le.AppendUint32(dst, uint32(len(i.Value))), i.Value...) //nolint:gosec // bounded by MaxBody
	}
	if has&itemNested != 0 {
		dst = append(le.AppendUint32(dst, uint32(len(i.Nested))), i.Nested...) //nolint:gosec // bounded by MaxBody
	}
	return dst
}

// NextKeyItem takes one item off b. Its slices alias b.
//
// hot: once per key that another node decides about, or has a copy of.
func NextKeyItem(b []byte, i *KeyItem) (rest []byte, err error) {
	if len(b) < itemHead {
		return nil, malformed("an item about a key is cut short: %d bytes, want at least %d", len(b), itemHead)
	}
	*i = KeyItem{Index: le.Uint32(b), Code: int32(le.Uint32(b[4:])), Number: le.Uint64(b[8:])} //nolint:gosec // two's complement on purpose
	has := b[16]
	if i.Key, b, err = NextKey(b[17:]); err != nil {
		return nil, err
	}
	fixed := 0
	for _, part := range [...]struct {
		bit  byte
		size int
	}{{itemRecord, recordLen}, {itemAsked, askedLen}, {itemObject, objectLen}} {
		if has&part.bit != 0 {
			fixed += part.size
		}
	}
	if len(b) < fixed {
		return nil, malformed("an item about a key is cut short: %d bytes, want %d", len(b), fixed)
	}
	if has&itemRecord != 0 {
		i.Record, i.Expires = true, int64(le.Uint64(b)) //nolint:gosec // two's complement on purpose
		i.Mode, i.Consistency, i.Flags = b[8], b[9], b[10]
		b = b[recordLen:]
	}
	if has&itemAsked != 0 {
		i.Asked, i.Tag, i.Order = true, yr.Tag(b[:yr.TagLen]), le.Uint64(b[yr.TagLen:])
		b = b[askedLen:]
	}
	if has&itemObject != 0 {
		i.Object, i.Size = yr.ID(b[:yr.IDLen]), le.Uint64(b[yr.IDLen:])
		if b = b[objectLen:]; i.Object.IsZero() {
			return nil, malformed("an item about a key names no object where there should be one")
		}
	}
	if has&itemValue != 0 {
		if i.Value, b, err = nextBytes(b); err != nil {
			return nil, err
		}
		if has&itemObject != 0 && len(i.Value) != yr.IDLen {
			return nil, malformed("an item about a key has a value and an object that has it")
		}
	}
	if has&itemNested != 0 {
		if i.Nested, b, err = nextBytes(b); err != nil {
			return nil, err
		}
		if len(i.Nested) == 0 {
			i.Nested = nil
		}
		for list := i.Nested; len(list) > 0; {
			if _, list, err = NextKey(list); err != nil {
				return nil, err
			}
		}
	}
	return b, nil
}

func nextBytes(b []byte) (value, rest []byte, err error) {
	if len(b) < 4 {
		return nil, nil, malformed("a value is cut short")
	}
	end := 4 + int(le.Uint32(b))
	if len(b) < end {
		return nil, nil, malformed("a value of %d bytes is cut short at %d", end-4, len(b)-4)
	}
	return b[4:end:end], b[end:], nil
}

// HomeAsk is the head of a KEY_HOME_ASK: a question, or the part of one whose keys
// are at home on the receiver. Corr is its number, which the answers repeat.
type HomeAsk struct {
	Map         uint64
	Order       uint64 // of the question among those of the sender
	Settled     uint64 // questions below it are not asked again
	TTL         int64  // ms, 0: none
	Wait        uint32 // ms that the answer may take
	What        uint8
	Mode        uint8
	Existence   uint8
	Consistency uint8
	Flags       uint8
	Session     yr.ID
}

// AppendHomeAsk appends a KEY_HOME_ASK frame with items as AppendKeyItem made them.
func AppendHomeAsk(dst []byte, number uint64, a *HomeAsk, items []byte) []byte {
	dst, at := begin(dst, KeyHomeAsk, 0, number)
	for _, n := range [...]uint64{a.Map, a.Order, a.Settled, uint64(a.TTL)} { //nolint:gosec // never negative
		dst = le.AppendUint64(dst, n)
	}
	dst = le.AppendUint32(dst, a.Wait)
	dst = append(dst, a.What, a.Mode, a.Existence, a.Consistency)
	dst = append(append(dst, a.Session[:]...), a.Flags, 0, 0, 0)
	return finish(append(dst, items...), at)
}

// DecodeHomeAsk reads the body of a KEY_HOME_ASK.
func DecodeHomeAsk(b []byte) (a HomeAsk, items []byte, err error) {
	const size = askHead
	if len(b) < size {
		return a, nil, malformed("a question to the home of keys is cut short: %d bytes, want at least %d", len(b), size)
	}
	a = HomeAsk{
		Map: le.Uint64(b), Order: le.Uint64(b[8:]), Settled: le.Uint64(b[16:]), TTL: int64(le.Uint64(b[24:]) &^ (1 << 63)), //nolint:gosec // the sign is cleared
		Wait: le.Uint32(b[32:]), What: b[36], Mode: b[37], Existence: b[38], Consistency: b[39],
		Session: yr.ID(b[40 : 40+yr.IDLen]), Flags: b[40+yr.IDLen],
	}
	return a, b[size:], nil
}

// AppendHomeAnswer appends a KEY_HOME_ANSWER: of count keys of a question, with an
// item for each of them that there is something to say about.
func AppendHomeAnswer(dst []byte, number, slotMap uint64, count int, items []byte) []byte {
	dst, at := begin(dst, KeyHomeAnswer, 0, number)
	dst = le.AppendUint64(le.AppendUint64(dst, slotMap), uint64(count)) //nolint:gosec // never negative
	return finish(append(dst, items...), at)
}

// DecodeHomeAnswer reads the body of a KEY_HOME_ANSWER.
func DecodeHomeAnswer(b []byte) (count int, items []byte, err error) {
	if len(b) < answerHead {
		return 0, nil, malformed("the answer of a home is cut short: %d bytes", len(b))
	}
	count, err = batch(uint32(min(le.Uint64(b[homeHead:]), 1<<32-1)), yr.MaxKeysExists)
	return count, b[answerHead:], err
}

// AppendHomeNote appends one of the other frames: a head of nothing but the map's version.
func AppendHomeNote(dst []byte, t Type, flags uint8, number, slotMap uint64, items []byte) []byte {
	dst, at := begin(dst, t, flags, number)
	return finish(append(le.AppendUint64(dst, slotMap), items...), at)
}

// HomeMap is the version of the slot map that the sender of a frame about keys had.
func HomeMap(b []byte) (slotMap uint64, items []byte, err error) {
	if len(b) < homeHead {
		return 0, nil, malformed("a frame between homes is cut short: %d bytes", len(b))
	}
	return le.Uint64(b), b[homeHead:], nil
}
