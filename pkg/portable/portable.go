// Package portable is plain data as functions of every language read it: one
// MessagePack value, kind 1 of the serialised values of pkg/wire/PROTOCOL.md.
//
//	nil                             None
//	bool, integers, floats, string  the same
//	[]byte                          bytes
//	slices, arrays                  a list
//	maps, structs                   a dict
//	time.Time                       an aware datetime
//
// A field of a struct has the name that its tag yr says, else json, else its own; "-"
// leaves it out, "omitempty" does if it is zero. A type that has a text form (encoding.TextMarshaler) is text.
//
// A program's values also have notes, from which a Go reader restores what this form loses. See [Mode] and notes.go.
package portable

import (
	"encoding/binary"

	"yr/pkg/yr"
)

const (
	// MaxDepth is how deep values may nest.
	MaxDepth = 511
	// reference is the extension type of an object's identifier, timestamp that of a point in time.
	reference = 1
	timestamp = -1
)

// Reference is what stands for an object inside a value.
type Reference interface{ ObjectID() yr.ID }

// Valuer is what travels as another value.
type Valuer interface{ PortableValue() any }

// The first bytes of MessagePack's forms.
const (
	fixMap   = 0x80
	fixArray = 0x90
	fixStr   = 0xa0
	nothing  = 0xc0
	no       = 0xc2
	yes      = 0xc3
	bin8     = 0xc4
	bin16    = 0xc5
	bin32    = 0xc6
	ext8     = 0xc7
	ext16    = 0xc8
	ext32    = 0xc9
	float32_ = 0xca
	float64_ = 0xcb
	uint8_   = 0xcc
	uint16_  = 0xcd
	uint32_  = 0xce
	uint64_  = 0xcf
	int8_    = 0xd0
	int16_   = 0xd1
	int32_   = 0xd2
	int64_   = 0xd3
	fixExt1  = 0xd4
	fixExt4  = 0xd6
	fixExt8  = 0xd7
	fixExt16 = 0xd8
	str8     = 0xd9
	str16    = 0xda
	str32    = 0xdb
	array16  = 0xdc
	array32  = 0xdd
	map16    = 0xde
	map32    = 0xdf
	negative = 0xe0 // and above: -32 to -1
)

var be = binary.BigEndian

func refused(format string, args ...any) error {
	return yr.E("value", yr.ParamInvalid, format, args...)
}

func unreadable(format string, args ...any) error {
	return yr.E("value", yr.Deserialization, format, args...)
}
