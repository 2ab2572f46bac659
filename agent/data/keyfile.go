package data

// The file in which a stopped node keeps its keys. Numbers and the lengths of fields are unsigned varints.

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"

	"yr/agent/keys"
	"yr/pkg/yr"
)

const keyFileMagic = "yr-keys1"

var (
	castagnoli        = crc32.MakeTable(crc32.Castagnoli)
	errKeyFileDamaged = errors.New("the file is damaged, or of another version")
)

// keyFile is the content of that file.
type keyFile struct {
	owner   string // the cluster's ID and the node's tag
	stop    keys.Stop
	records []keys.KeyRecord // the least recently used first
}

func (f *keyFile) encode() []byte {
	b := []byte(keyFileMagic)
	field := func(data []byte) { b = append(binary.AppendUvarint(b, uint64(len(data))), data...) }
	field([]byte(f.owner))
	b = binary.AppendUvarint(binary.AppendUvarint(b, f.stop.Birth), f.stop.Incarnation)
	for i := range f.records {
		r := &f.records[i]
		field(r.Key)
		field(r.Value)
		field(r.Extra)
		b = append(append(b, r.Mode, r.Consistency, r.Flags), r.Object[:]...)
		for _, number := range []uint64{r.Version, uint64(r.Expires), r.Size} { //nolint:gosec // after 1970
			b = binary.AppendUvarint(b, number)
		}
	}
	return binary.LittleEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
}

// decodeKeyFile returns records that refer to b.
func decodeKeyFile(b []byte) (f keyFile, err error) {
	end := len(b) - crc32.Size
	if end < len(keyFileMagic) || !bytes.HasPrefix(b, []byte(keyFileMagic)) ||
		crc32.Checksum(b[:end], castagnoli) != binary.LittleEndian.Uint32(b[end:]) {
		return f, errKeyFileDamaged
	}
	b = b[len(keyFileMagic):end]
	take := func(length uint64) (data []byte) {
		if length > uint64(len(b)) {
			length, err = 0, errKeyFileDamaged
		}
		data, b = b[:length:length], b[length:]
		return data
	}
	number := func() uint64 {
		value, length := binary.Uvarint(b)
		if length <= 0 {
			length, err = 0, errKeyFileDamaged
		}
		b = b[length:]
		return value
	}
	f.owner, f.stop.Birth, f.stop.Incarnation = string(take(number())), number(), number()
	for len(b) > 0 && err == nil {
		var r keys.KeyRecord
		var fixed [3 + yr.IDLen]byte
		r.Key, r.Value, r.Extra = take(number()), take(number()), take(number())
		copy(fixed[:], take(uint64(len(fixed))))
		r.Mode, r.Consistency, r.Flags, r.Object = fixed[0], fixed[1], fixed[2], yr.ID(fixed[3:])
		r.Version, r.Expires, r.Size = number(), int64(number()), number() //nolint:gosec // as written
		f.records = append(f.records, r)
	}
	return f, err
}
