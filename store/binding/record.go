package binding

import (
	"encoding/binary"
	"hash/crc32"

	"yr/pkg/yr"
)

// A record as it lies in shared memory, little-endian, a multiple of 8 bytes long:
//
//	 0  u8   dead: 1 when the key has a later record, or none
//	 1  u8   read: 1 since somebody asked for the key, see Cold
//	 2  u8   0, or changingExpiry
//	 3  u8   bytes of padding at the end
//	 4  u32  length of all of it
//	 8  u32  CRC-32C, see sum
//	12  u16  slot
//	14  u16  length of the key
//	16  u64  version
//	24  i64  expiry
//	32  u8   mode, u8 consistency, u8 flags, u8 1 if there is an object
//	36  u32  length of the value
//	40       key, object (20) and size (8) if there is one, value, extra, padding
type record []byte

const (
	offRead     = 1
	offChanging = 2
	offPad      = 3
	offLength   = 4
	offSum      = 8
	offSlot     = 12
	offExpires  = 24
	offFlags    = 34
	headSize    = 40

	objectSize = yr.IDLen + 8
)

var le = binary.LittleEndian

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// length is that of the record to be written.
func length(key []byte, r *Record) (uint64, error) {
	if len(key) > MaxKey || len(r.Value)+len(r.Extra) > MaxValue {
		return 0, yr.E("bind a key", yr.ParamInvalid, "its name has %d bytes, its value %d, what belongs to it %d; at most %d, and %d together",
			len(key), len(r.Value), len(r.Extra), MaxKey, MaxValue)
	}
	n := headSize + len(key) + len(r.Value) + len(r.Extra)
	if r.HasObject() {
		n += objectSize
	}
	return uint64(n+7) &^ 7, nil
}

// write fills b, which is exactly as long as the record.
func (b record) write(slot yr.Slot, key []byte, r *Record) {
	le.PutUint16(b[offSlot:], uint16(slot))
	le.PutUint16(b[14:], uint16(len(key))) //nolint:gosec // length has looked
	le.PutUint64(b[16:], r.Version)
	le.PutUint64(b[offExpires:], uint64(r.Expires)) //nolint:gosec // and back
	b[32], b[33], b[34], b[35] = r.Mode, r.Consistency, r.Flags, 0
	le.PutUint32(b[36:], uint32(len(r.Value))) //nolint:gosec // length has looked
	rest := b[headSize:]
	rest = rest[copy(rest, key):]
	if r.HasObject() {
		b[35] = 1
		copy(rest, r.Object[:])
		le.PutUint64(rest[yr.IDLen:], r.Size)
		rest = rest[objectSize:]
	}
	rest = rest[copy(rest, r.Value):]
	rest = rest[copy(rest, r.Extra):]
	clear(rest)
	// Who writes a key wants it soon: it begins as read.
	le.PutUint64(b, 1<<(8*offRead)|uint64(len(rest))<<(8*offPad)|uint64(len(b))<<(8*offLength))
	le.PutUint32(b[offSum:], b.sum())
}

// sum covers all of a record but the three bytes that change.
func (b record) sum() uint32 {
	return crc32.Update(uint32(le.Uint64(b)>>(8*offPad)), castagnoli, b[offSlot:b.length()]) //nolint:gosec // cut on purpose
}

func (b record) length() uint64 { return uint64(le.Uint32(b[offLength:])) }

func (b record) slot() yr.Slot { return yr.Slot(le.Uint16(b[offSlot:])) }

func (b record) dead() bool { return b[0] != 0 }

func (b record) setDead() { store64(b, le.Uint64(b)|1) }

func (b record) key() []byte { return b[headSize : headSize+int(le.Uint16(b[14:]))] }

// has compares the key.
func (b record) has(key []byte) bool { return string(b.key()) == string(key) }

// read fills r with slices of b.
func (b record) read(r *Record) {
	end := b.length() - uint64(b[offPad])
	rest := b[headSize+int(le.Uint16(b[14:])) : end : end]
	r.Version, r.Expires = le.Uint64(b[16:]), int64(le.Uint64(b[offExpires:])) //nolint:gosec // as written
	r.Mode, r.Consistency, r.Flags = b[32], b[33], b[34]
	if b[35] != 0 {
		r.Object, r.Size = yr.ID(rest), le.Uint64(rest[yr.IDLen:])
		rest = rest[objectSize:]
	}
	value := le.Uint32(b[36:])
	r.Value, r.Extra = rest[:value:value], rest[value:]
}

// framed reports whether b, which may be anything, could begin with a record as far as
// its length says.
func (b record) framed() bool {
	return len(b) >= headSize && b.length() >= headSize && b.length()%8 == 0 && b.length() <= uint64(len(b))
}

// whole reports whether b, which may be anything, begins with an undamaged record.
func (b record) whole() bool {
	if !b.framed() || b.slot() >= yr.Slots || b[offPad] > 7 {
		return false
	}
	if b[offChanging] != changingExpiry && b.sum() != le.Uint32(b[offSum:]) {
		return false
	}
	parts := headSize + uint64(le.Uint16(b[14:])) + uint64(le.Uint32(b[36:])) + uint64(b[offPad])
	if b[35] != 0 {
		parts += objectSize
	}
	return parts <= b.length()
}
