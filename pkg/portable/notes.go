package portable

// Notes say what MessagePack has lost of a Go value. They follow the body, where other readers ignore them.
//
//	notes: 0xc2 0x01, the length of the entries, the entries in the order of their offsets
//	entry: an offset in the body, a noteKind, the length of the content, the content
//
// Offsets and lengths are uvarints. A reader skips kinds that it does not know.

import (
	"bytes"
	"encoding/binary"
)

// Mode says how much of a Go value is written or restored.
type Mode uint8

const (
	// Plain has no notes and no codecs. It is for the daemon's own messages and records.
	Plain Mode = iota
	// Compatible keeps the conversions that yr 0.5 has documented: nil becomes empty, a time is in UTC, and an any gets
	// plain data.
	Compatible
	// Exact restores those too.
	Exact
)

const notesMagic = "\xc2\x01"

type noteKind uint8

// These numbers are stored in saved state.
const (
	noteOuterType  noteKind = 1 // the name of the type of a whole argument, result or object
	noteType       noteKind = 2 // the name of the type in an interface
	noteNil        noteKind = 3 // the empty slice or map is nil
	notePointer    noteKind = 4 // the None is behind one more pointer
	noteZone       noteKind = 5 // see zones.go
	noteHidden     noteKind = 6 // a nested value: the struct's fields that MessagePack lacks, by name
	noteExact      noteKind = 7 // see marshalers.go
	noteLost       noteKind = 8 // why a part of the value has not been written
	noteUnexported noteKind = 9 // the same for an unexported field, which no edition accepts in an any
)

// writesNotes is false in a part of a value that a Go reader skips, or reads as plain data.
func (e *encoder) writesNotes() bool { return e.Mode != Plain && !e.quiet }

// offset is where the next value begins in the body.
func (e *encoder) offset() int { return len(e.dst) - e.start + e.gapBytes }

// mark adds a note to the next value.
func (e *encoder) mark(kind noteKind, content string) { e.markAt(e.offset(), kind, content) }

func (e *encoder) markAt(offset int, kind noteKind, content string) {
	if e.writesNotes() {
		e.notes = append(appendLength(e.notes, offset), byte(kind))
		e.notes = append(appendLength(e.notes, len(content)), content...)
	}
}

// appendNotes ends a value.
func (e *encoder) appendNotes() {
	if len(e.notes) > 0 {
		e.dst = append(appendLength(append(e.dst, notesMagic...), len(e.notes)), e.notes...)
	}
}

// nested returns an encoder for a value inside a note. It fails instead of losing anything.
func (e *encoder) nested() encoder {
	return encoder{Writer: Writer{Mode: Exact, OnLoss: refuseLoss}, note: e.note}
}

func refuseLoss(loss Loss) error { return refused("%s", loss) }

// content returns what a nested encoder has written: the length of the body, the body, and its entries.
func (e *encoder) content() string {
	return string(appendLength(nil, len(e.dst))) + string(e.dst) + string(e.notes)
}

func appendLength(dst []byte, n int) []byte {
	return binary.AppendUvarint(dst, uint64(n)) //nolint:gosec // a length
}

// cutSized splits off a length and that many bytes. Both results are nil if b is too short.
func cutSized(b []byte) (content, rest []byte) {
	n, size := binary.Uvarint(b)
	if size <= 0 || n > uint64(len(b)-size) { //nolint:gosec // a length
		return nil, nil
	}
	return b[size:][:n], b[size:][n:]
}

// notesIn returns the entries in what follows a body.
func notesIn(tail []byte) ([]byte, error) {
	sized, found := bytes.CutPrefix(tail, []byte(notesMagic))
	if !found {
		return nil, nil
	}
	entries, _ := cutSized(sized)
	if entries == nil {
		return nil, errShort
	}
	return entries, nil
}

// cutEntry splits off the first entry. Its content is nil if the entries are cut short.
func cutEntry(entries []byte) (offset uint64, kind noteKind, content, rest []byte) {
	offset, size := binary.Uvarint(entries)
	if size <= 0 || size == len(entries) {
		return 0, 0, nil, nil
	}
	content, rest = cutSized(entries[size+1:])
	return offset, noteKind(entries[size]), content, rest
}

// noteReader follows a decoder through the notes of its body.
type noteReader struct {
	bodyLen int
	ahead   []byte // the entries of later values
	nextAt  uint64 // no entry in ahead has a lower offset

	here  []byte // the entries of the last token; nil if it has none
	taken uint64 // a bit for each of them that has been used
}

// findNotes sets here for the token that begins with `left` bytes to go.
func (n *noteReader) findNotes(left int) error {
	at := uint64(n.bodyLen - left) //nolint:gosec // left is a part of the body
	if at < n.nextAt {
		return nil
	}
	all := n.ahead
	for len(n.ahead) > 0 {
		offset, _, content, rest := cutEntry(n.ahead)
		if content == nil || offset < at {
			return unreadable("the notes of a Go value are damaged")
		}
		if n.nextAt = offset; offset > at {
			break
		}
		n.ahead = rest
		n.here, n.taken = all[:len(all)-len(rest)], 0
	}
	return nil
}

// take returns the first unused note of a kind that the last token has.
func (n *noteReader) take(wanted noteKind) (content []byte, found bool) {
	for rest, bit := n.here, uint64(1); len(rest) > 0 && bit != 0; bit <<= 1 {
		var kind noteKind
		if _, kind, content, rest = cutEntry(rest); kind == wanted && n.taken&bit == 0 {
			n.taken |= bit
			return content, true
		}
	}
	return nil, false
}

func (r Reader) decoder(body, entries []byte) decoder {
	if r.Mode == Plain {
		entries = nil
	}
	return decoder{Reader: r, b: body, noteReader: noteReader{bodyLen: len(body), ahead: entries}}
}

// nested returns a decoder for a value inside a note. yr 0.5 had no such values, so they are always exact.
func (d *decoder) nested(content []byte) decoder {
	r := d.Reader
	r.Mode = Exact
	return r.decoder(cutSized(content))
}
