package secondlevel

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"slices"

	"yr/pkg/yr"
)

// A value is kept with a head before it, little-endian:
//
//	 0  u32  magic, which tells the layout
//	 4  u32  length of the head
//	 8  u32  CRC-32C of the rest of the head
//	12  u32  CRC-32C of the value
//	16  u64  version
//	24  i64  expiry
//	32  u64  size of the value
//	40  u8   mode, u8 consistency, u8 flags, u8 1 if the owner of an area wrote it
//	44  u32  length of the name
//	48       name, extra
const (
	magic     = 0x32767279 // "yrv2"
	headSize  = 48
	maxHead   = 256 << 20 // what a damaged length may at most make us allocate
	firstRead = 4096      // nearly every head, and small values with it
)

type head struct {
	Meta
	name string
	sum  uint32 // of the value
	// owned is false in what was written before there were areas.
	owned bool
}

// ErrDamaged is in errors of what is kept and is not what was written.
var ErrDamaged = errors.New("it is damaged: its checksum does not match")

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// checksum takes a large value in steps: the garbage collector, and with it the whole daemon, waits for each.
func checksum(b []byte) (sum uint32) {
	for step := range slices.Chunk(b, 1<<20) {
		sum = crc32.Update(sum, castagnoli, step)
	}
	return sum
}

func (h *head) length() uint64 { return headSize + uint64(len(h.name)) + uint64(len(h.Extra)) }

func (h *head) append(b []byte) []byte {
	at := len(b)
	le := binary.LittleEndian
	b = le.AppendUint32(b, magic)
	b = le.AppendUint32(b, uint32(h.length())) //nolint:gosec // far below 2^32
	b = le.AppendUint32(b, 0)
	b = le.AppendUint32(b, h.sum)
	b = le.AppendUint64(b, h.Version)
	b = le.AppendUint64(b, uint64(h.Expires)) //nolint:gosec // and back
	b = le.AppendUint64(b, h.Size)
	b = append(b, h.Mode, h.Consistency, h.Flags, 0)
	if h.owned {
		b[len(b)-1] = 1
	}
	b = le.AppendUint32(b, uint32(len(h.name))) //nolint:gosec // as above
	b = append(b, h.name...)
	b = append(b, h.Extra...)
	le.PutUint32(b[at+8:], crc32.Checksum(b[at+12:], castagnoli))
	return b
}

// need is how long the head is that b begins with; b has headSize bytes at least.
func need(b []byte) (uint64, error) {
	le := binary.LittleEndian
	n := uint64(le.Uint32(b[4:]))
	if le.Uint32(b) != magic || n < headSize || n > maxHead {
		return 0, ErrDamaged
	}
	return n, nil
}

// parse reads the head that b begins with. Its slices are b's.
func parse(b []byte) (h head, err error) {
	if len(b) < headSize {
		return h, ErrDamaged
	}
	n, err := need(b)
	if err != nil || n > uint64(len(b)) {
		return h, ErrDamaged
	}
	le := binary.LittleEndian
	b = b[:n:n]
	name := uint64(le.Uint32(b[44:]))
	if crc32.Checksum(b[12:], castagnoli) != le.Uint32(b[8:]) || headSize+name > n {
		return h, ErrDamaged
	}
	h.sum = le.Uint32(b[12:])
	h.Version, h.Expires = le.Uint64(b[16:]), int64(le.Uint64(b[24:])) //nolint:gosec // as written
	h.Size = le.Uint64(b[32:])
	h.Mode, h.Consistency, h.Flags, h.owned = b[40], b[41], b[42], b[43] == 1
	h.name, h.Extra = string(b[headSize:headSize+name]), b[headSize+name:]
	return h, nil
}

// readHead reads the head at the beginning of r, and what lies behind it as far as
// that came along.
func readHead(r io.Reader) (h head, rest []byte, err error) {
	b := make([]byte, firstRead)
	n, err := io.ReadFull(r, b)
	if err != nil && !errors.Is(err, io.ErrUnexpectedEOF) {
		return h, nil, noEnd(err)
	}
	if b = b[:n]; n < headSize {
		return h, nil, ErrDamaged
	}
	length, err := need(b)
	if err != nil {
		return h, nil, err
	}
	if length > uint64(len(b)) {
		long := make([]byte, length)
		if _, err := io.ReadFull(r, long[copy(long, b):]); err != nil {
			return h, nil, noEnd(err)
		}
		b = long
	}
	h, err = parse(b)
	return h, b[min(length, uint64(len(b))):], err
}

// readValue reads and checks the value behind a head.
func readValue(h *head, rest []byte, r io.Reader, room func(uint64) ([]byte, error)) error {
	if uint64(len(rest)) > h.Size {
		return ErrDamaged
	}
	b, err := room(h.Size)
	if err != nil {
		return err
	}
	b = b[:h.Size]
	if _, err := io.ReadFull(r, b[copy(b, rest):]); err != nil {
		return noEnd(err)
	}
	if checksum(b) != h.sum {
		return ErrDamaged
	}
	return nil
}

// noEnd: what ends early is damaged.
func noEnd(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return ErrDamaged
	}
	return err
}

// seal makes the head of a value, for which it reads it once.
func seal(k Key, m Meta, value io.ReaderAt) (*head, error) {
	h := &head{Meta: m, name: k.Name, owned: true}
	r := io.NewSectionReader(value, 0, int64(m.Size)) //nolint:gosec // a size of memory
	sum := crc32.New(castagnoli)
	n, err := io.CopyBuffer(sum, r, make([]byte, min(m.Size+1, 256<<10)))
	if err == nil && uint64(n) != m.Size { //nolint:gosec // never negative
		err = io.ErrUnexpectedEOF
	}
	if err != nil {
		return nil, yr.Wrap("read the value of "+k.String(), yr.Internal, err)
	}
	h.sum = sum.Sum32()
	return h, nil
}

// sealed is a head and its value, one behind the other.
type sealed struct {
	head  []byte
	value io.ReaderAt
}

// before returns the head with a value behind it.
func (h *head) before(value io.ReaderAt) *io.SectionReader {
	return io.NewSectionReader(&sealed{head: h.append(nil), value: value}, 0, int64(h.length()+h.Size)) //nolint:gosec // a size of memory
}

// ReadAt makes them readable as one.
func (s *sealed) ReadAt(b []byte, at int64) (n int, err error) {
	if at < int64(len(s.head)) {
		n = copy(b, s.head[at:])
		at = int64(len(s.head))
	}
	if n < len(b) {
		var more int
		more, err = s.value.ReadAt(b[n:], at-int64(len(s.head)))
		n += more
	}
	return n, err
}

func (k Key) String() string { return "key " + k.Name }
