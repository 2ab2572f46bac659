package wire

import "yr/pkg/yr"

// The frames of keys. A batch is as long as its user makes it, so decoding is split:
// a head first, then one key at a time out of what is left, without a list of them.

// Flags of KEY_SET's body, KEY_GET and KEY_VALUES.
const (
	SetSeals  = 1 << 0 // KeySet.Flags: the values can never be bound anew
	SetNested = 1 << 1 // KeySet.Flags: every value is followed by the keys that it keeps alive
	SetDisk   = 1 << 2 // KeySet.Flags: cache type DISK

	SetSecondHolder = 1 << 3 // KeySet.Flags: large values are stored on a second node too

	KeyParts  = 1 << 0 // KEY_GET, in the header: every key is followed by the part of its value that is wanted
	KeyHidden = 1 << 7 // every question, in the header: about the keys that the SDK keeps for the tenant
	KeyMore   = 1 << 0 // KEY_VALUES, in the header: the answer goes on in the next one with the same corr
)

// KeySet is the head of a KEY_SET: what is true of all its writes.
type KeySet struct {
	TTL         uint32 // seconds, 0: none
	Timeout     uint32 // ms that the answer may take
	Mode        yr.WriteMode
	Existence   yr.Existence
	Consistency yr.Consistency
	Flags       uint8
	N           int // writes
}

// KeyWrite is one key of a KEY_SET and what it is bound to.
type KeyWrite struct {
	Key    []byte
	Value  Value
	Nested KeyNames
}

// KeyNames are keys one after the other, each with its length in front, as they
// lie in the frame.
type KeyNames []byte

const keySetHead = 16

// AppendKeySet begins a KEY_SET frame. AppendKeyWrite appends each of its s.N
// writes, EndKeys completes it.
func AppendKeySet(dst []byte, corr uint64, s *KeySet) ([]byte, int) {
	dst, at := begin(dst, KeySetType, 0, corr)
	dst = le.AppendUint32(dst, s.TTL)
	dst = le.AppendUint32(dst, s.Timeout)
	dst = append(dst, byte(s.Mode), byte(s.Existence), byte(s.Consistency), s.Flags)
	return le.AppendUint32(dst, uint32(s.N)), at //nolint:gosec // bounded by yr.MaxKeys
}

// AppendKeyWrite appends one write; nested is for a KeySet with SetNested only.
//
// hot: once per key.
func AppendKeyWrite(dst, key []byte, v *Value, flags uint8, nested [][]byte) []byte {
	dst = AppendValue(AppendKey(dst, key), v, false)
	if flags&SetNested == 0 {
		return dst
	}
	dst = le.AppendUint32(dst, uint32(len(nested))) //nolint:gosec // bounded by yr.MaxKeys
	for _, k := range nested {
		dst = AppendKey(dst, k)
	}
	return dst
}

// AppendKey appends a key with its length.
func AppendKey(dst, key []byte) []byte {
	return append(le.AppendUint16(dst, uint16(len(key))), key...) //nolint:gosec // bounded by yr.MaxKey
}

// EndKeys completes a frame that AppendKeySet, AppendKeyGet, AppendKeyValues,
// AppendKeyAsked or AppendKeyDone began.
func EndKeys(dst []byte, at int) []byte { return finish(dst, at) }

// DecodeKeySet reads the head of a KEY_SET's body; NextKeyWrite takes the writes from rest.
func DecodeKeySet(b []byte) (s KeySet, rest []byte, err error) {
	if len(b) < keySetHead {
		return s, nil, malformed("a KEY_SET is cut short: %d bytes, want at least %d", len(b), keySetHead)
	}
	s = KeySet{
		TTL: le.Uint32(b), Timeout: le.Uint32(b[4:]), Mode: yr.WriteMode(b[8]), Existence: yr.Existence(b[9]),
		Consistency: yr.Consistency(b[10]), Flags: b[11],
	}
	s.N, err = batch(le.Uint32(b[12:]), yr.MaxKeys)
	return s, b[keySetHead:], err
}

// batch checks how many keys a frame says that it has.
func batch(n uint32, limit int) (int, error) {
	if int(n) > limit {
		return 0, malformed("a request for %d keys is over the limit of %d; send several", n, limit)
	}
	return int(n), nil
}

// NextKeyWrite takes one write from what is left of a KEY_SET with these flags.
//
// hot: once per key.
func NextKeyWrite(b []byte, flags uint8, w *KeyWrite) (rest []byte, err error) {
	if w.Key, b, err = NextKey(b); err != nil {
		return nil, err
	}
	if b, err = decodeValue(b, &w.Value); err != nil || flags&SetNested == 0 {
		return b, err
	}
	if len(b) < 4 {
		return nil, malformed("a list of nested keys is cut short")
	}
	n, err := batch(le.Uint32(b), yr.MaxKeys)
	if err != nil {
		return nil, err
	}
	list := b[4:]
	b = list
	for range n {
		if _, b, err = NextKey(b); err != nil {
			return nil, err
		}
	}
	w.Nested = KeyNames(list[: len(list)-len(b) : len(list)-len(b)])
	return b, nil
}

// NextKey takes one key off b.
//
// hot: once per key.
func NextKey(b []byte) (key, rest []byte, err error) {
	if len(b) < 2 {
		return nil, nil, malformed("a list of keys is cut short")
	}
	end := 2 + int(le.Uint16(b))
	if len(b) < end {
		return nil, nil, malformed("a key of %d bytes is cut short at %d", end-2, len(b)-2)
	}
	return b[2:end:end], b[end:], nil
}

// Each calls f with every key of the list, which was checked when it was decoded.
func (k KeyNames) Each(f func(key []byte)) {
	for b := []byte(k); len(b) > 0; {
		var key []byte
		if key, b, _ = NextKey(b); key != nil {
			f(key)
		}
	}
}

// KeyPart is the part of a value that a KEY_GET with KeyParts wants; Size 0: to the end.
type KeyPart struct{ Offset, Size uint64 }

// AppendKeyGet begins a KEY_GET frame of n keys, to wait timeout ms for. Each is
// appended with AppendKey and, if flags has KeyParts, AppendKeyPart; EndKeys completes it.
func AppendKeyGet(dst []byte, flags uint8, corr uint64, timeout uint32, n int) ([]byte, int) {
	dst, at := begin(dst, KeyGetType, flags, corr)
	dst = le.AppendUint32(dst, timeout)
	return le.AppendUint32(dst, uint32(n)), at //nolint:gosec // bounded by yr.MaxKeys
}

// AppendKeyPart appends the part that is wanted of the key before it.
func AppendKeyPart(dst []byte, p KeyPart) []byte {
	return le.AppendUint64(le.AppendUint64(dst, p.Offset), p.Size)
}

// DecodeKeyGet reads the head of a KEY_GET's body; NextKey and NextKeyPart take the rest.
func DecodeKeyGet(b []byte) (timeout uint32, n int, rest []byte, err error) {
	if len(b) < 8 {
		return 0, 0, nil, malformed("a KEY_GET is cut short: %d bytes", len(b))
	}
	n, err = batch(le.Uint32(b[4:]), yr.MaxKeys)
	return le.Uint32(b), n, b[8:], err
}

// NextKeyPart takes the part off b that AppendKeyPart appended.
func NextKeyPart(b []byte) (p KeyPart, rest []byte, err error) {
	if len(b) < 16 {
		return p, nil, malformed("the part of a value is cut short")
	}
	return KeyPart{Offset: le.Uint64(b), Size: le.Uint64(b[8:])}, b[16:], nil
}

// KeyHead begins every answer: whether anything succeeded and, if not, why.
type KeyHead struct {
	Code yr.Code
	Text []byte
	N    int // what follows
}

func appendKeyHead(dst []byte, h *KeyHead) []byte {
	text := h.Text[:min(len(h.Text), 1<<16-1)]
	dst = le.AppendUint32(dst, uint32(h.Code))                //nolint:gosec // two's complement on purpose
	dst = le.AppendUint16(dst, uint16(len(text)))             //nolint:gosec // cut above
	return le.AppendUint32(append(dst, text...), uint32(h.N)) //nolint:gosec // bounded by yr.MaxKeysExists
}

func decodeKeyHead(b []byte) (h KeyHead, rest []byte, err error) {
	if len(b) < 10 {
		return h, nil, malformed("the answer to a request about keys is cut short: %d bytes", len(b))
	}
	h.Code = yr.Code(le.Uint32(b)) //nolint:gosec // two's complement on purpose
	end := 6 + int(le.Uint16(b[4:]))
	if len(b) < end+4 {
		return h, nil, malformed("the answer to a request about keys is cut short: %d bytes, want at least %d", len(b), end+4)
	}
	h.Text = b[6:end:end]
	h.N, err = batch(le.Uint32(b[end:]), yr.MaxKeysExists)
	return h, b[end+4:], err
}

// AppendKeyValues begins a KEY_VALUES frame. AppendKeyValue appends each of its
// h.N values, EndKeys completes it. flags is KeyMore or 0.
func AppendKeyValues(dst []byte, flags uint8, corr uint64, h *KeyHead) ([]byte, int) {
	dst, at := begin(dst, KeyValuesType, flags, corr)
	return appendKeyHead(dst, h), at
}

// AppendKeyValue appends one value; id is zero unless it lies in shared memory.
//
// hot: once per key.
func AppendKeyValue(dst []byte, id yr.ID, v *Value) []byte {
	return AppendValue(append(dst, id[:]...), v, true)
}

// DecodeKeyValues reads the head of a KEY_VALUES' body; NextKeyValue takes the values from rest.
func DecodeKeyValues(b []byte) (h KeyHead, rest []byte, err error) { return decodeKeyHead(b) }

// NextKeyValue takes one value from what is left of a KEY_VALUES.
//
// hot: once per key.
func NextKeyValue(b []byte, v *Value) (id yr.ID, rest []byte, err error) {
	if len(b) < yr.IDLen {
		return id, nil, malformed("a list of values is cut short")
	}
	rest, err = decodeValue(b[yr.IDLen:], v)
	return yr.ID(b[:yr.IDLen]), rest, err
}

// KeyWhat says what a KEY_NAMES asks for.
type KeyWhat uint8

// What can be asked with nothing but names.
const (
	KeyDelete     KeyWhat = 1
	KeyExist      KeyWhat = 2 // answered with sizes
	KeyExpire     KeyWhat = 3 // argument: seconds from now
	KeyRefer      KeyWhat = 4 // this session refers to the keys, for the whole cluster
	KeyUnrefer    KeyWhat = 5
	KeyReferences KeyWhat = 6 // answered with how many sessions refer
)

// AppendKeyAsked begins a KEY_NAMES frame of n keys. Each is appended with
// AppendKey; EndKeys completes it.
func AppendKeyAsked(dst []byte, corr uint64, what KeyWhat, argument uint32, n int) ([]byte, int) {
	dst, at := begin(dst, KeyNamesType, 0, corr)
	dst = append(dst, byte(what), 0, 0, 0)
	dst = le.AppendUint32(dst, argument)
	return le.AppendUint32(dst, uint32(n)), at //nolint:gosec // bounded by yr.MaxKeysExists
}

// SetKeyAskedTimeout limits the time of the KEY_NAMES frame that begins at that offset. Zero means the node's default.
func SetKeyAskedTimeout(dst []byte, at int, milliseconds uint32) {
	le.PutUint16(dst[at+HeaderLen+2:], uint16(min(milliseconds, 1<<16-1)))
}

// KeyAskedTimeout returns the timeout in a KEY_NAMES' body that DecodeKeyAsked has accepted, in milliseconds.
func KeyAskedTimeout(body []byte) uint16 { return le.Uint16(body[2:]) }

// DecodeKeyAsked reads the head of a KEY_NAMES' body; NextKey takes the keys from rest.
func DecodeKeyAsked(b []byte) (what KeyWhat, argument uint32, n int, rest []byte, err error) {
	if len(b) < 12 {
		return 0, 0, 0, nil, malformed("a KEY_NAMES is cut short: %d bytes", len(b))
	}
	limit := yr.MaxKeys
	if what = KeyWhat(b[0]); what == KeyExist {
		limit = yr.MaxKeysExists
	}
	n, err = batch(le.Uint32(b[8:]), limit)
	return what, le.Uint32(b[4:]), n, b[12:], err
}

// AppendGiveUp appends the frame that gives a request up.
func AppendGiveUp(dst []byte, corr uint64) []byte { return finish(begin(dst, Pong, GiveUp, corr)) }

// GivenUp returns the corr of each request that one of the frames gives up.
//
// hot: once per read.
func GivenUp(frames []byte) (requests []uint64) {
	for len(frames) >= HeaderLen {
		if TypeOf(frames) == Pong && frames[5]&GiveUp != 0 {
			requests = append(requests, le.Uint64(frames[8:]))
		}
		frames = frames[min(HeaderLen+int(le.Uint32(frames)), len(frames)):]
	}
	return requests
}

// KeyOutcome is what a KEY_DONE says about one key: the Index-th of the request.
type KeyOutcome struct {
	Index  uint32
	Code   yr.Code
	Number uint64
}

const keyOutcomeLen = 16

// AppendKeyDone begins a KEY_DONE frame. AppendKeyOutcome appends each of its h.N
// outcomes, EndKeys completes it.
func AppendKeyDone(dst []byte, corr uint64, h *KeyHead) ([]byte, int) {
	dst, at := begin(dst, KeyDoneType, 0, corr)
	return appendKeyHead(dst, h), at
}

// AppendKeyOutcome appends what happened to one key.
func AppendKeyOutcome(dst []byte, o KeyOutcome) []byte {
	dst = le.AppendUint32(dst, o.Index)
	dst = le.AppendUint32(dst, uint32(o.Code)) //nolint:gosec // two's complement on purpose
	return le.AppendUint64(dst, o.Number)
}

// KeyOutcomes are those of a KEY_DONE, as they lie in the frame.
type KeyOutcomes []byte

// Len is the number of outcomes.
func (k KeyOutcomes) Len() int { return len(k) / keyOutcomeLen }

// At returns the i-th outcome.
func (k KeyOutcomes) At(i int) KeyOutcome {
	b := k[i*keyOutcomeLen:]
	return KeyOutcome{Index: le.Uint32(b), Code: yr.Code(le.Uint32(b[4:])), Number: le.Uint64(b[8:])} //nolint:gosec // two's complement
}

// DecodeKeyDone reads the body of a KEY_DONE frame.
func DecodeKeyDone(b []byte) (KeyHead, KeyOutcomes, error) {
	h, b, err := decodeKeyHead(b)
	if err != nil {
		return h, nil, err
	}
	if len(b) < h.N*keyOutcomeLen {
		return h, nil, malformed("%d outcomes are cut short at %d bytes", h.N, len(b))
	}
	return h, KeyOutcomes(b[:h.N*keyOutcomeLen]), nil
}
