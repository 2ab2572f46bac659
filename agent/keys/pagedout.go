package keys

// The keys of a slot that only the second level has. Home and replica keep a fingerprint of each, so a request for any
// other key needs no storage, and a late save of a deleted key is not taken for its value.

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"hash/crc32"
	"slices"

	"yr/pkg/wire"
	"yr/pkg/yr"
)

const (
	// hasPagedOut is a flag of a slot's mark. It tells the next daemon that the table lacks keys.
	hasPagedOut = 1 << 0
	// fingerprintsPerItem bounds an item of a copy.
	fingerprintsPerItem = 4096
)

// pagedOut is what a node knows about the paged-out keys of a slot.
type pagedOut struct {
	fingerprints []uint64 // sorted
	groups       uint64   // the union of groupBit of their keys
	incomplete   bool     // fingerprints were lost with a daemon, so any key may be paged out
	nextExpiry   int64    // no key expires earlier; 0: unknown
	scan         *slotScan
}

// fingerprint is a cryptographic hash, because a collision would hide a key and tenants choose the names.
func fingerprint(key []byte) uint64 {
	sum := sha256.Sum256(key)
	return binary.LittleEndian.Uint64(sum[:])
}

// groupBit returns a bit for a name's beginning, up to its first colon or slash. It is 0 if there is neither.
func groupBit(name []byte) uint64 {
	end := bytes.IndexAny(name, ":/")
	if end < 0 {
		return 0
	}
	return 1 << (crc32.ChecksumIEEE(name[:end]) % 64)
}

func (p *pagedOut) isEmpty() bool { return len(p.fingerprints) == 0 && !p.incomplete }

// mayHavePrefix reports whether a listing has to read the second level.
func (p *pagedOut) mayHavePrefix(prefix []byte) bool {
	return p.incomplete || len(p.fingerprints) > 0 && groupBit(prefix)&^p.groups == 0
}

func (p *pagedOut) has(key []byte) bool {
	_, found := slices.BinarySearch(p.fingerprints, fingerprint(key))
	return found
}

func (p *pagedOut) insert(one uint64) {
	if at, found := slices.BinarySearch(p.fingerprints, one); !found {
		p.fingerprints = slices.Insert(p.fingerprints, at, one)
	}
}

func (p *pagedOut) add(key []byte, expires int64) {
	p.insert(fingerprint(key))
	p.groups |= groupBit(key)
	if expires != 0 {
		p.nextExpiry = min(p.nextExpiry, expires)
	}
}

// hot: every key that is written.
func (p *pagedOut) remove(key []byte) {
	if len(p.fingerprints) == 0 {
		return
	}
	if at, found := slices.BinarySearch(p.fingerprints, fingerprint(key)); found {
		p.fingerprints = slices.Delete(p.fingerprints, at, at+1)
	}
}

// mayBePagedOut reports whether the second level has to be asked for a key's record.
//
// hot: every key of every request.
func (rs *records) mayBePagedOut(at yr.Slot, key []byte) bool {
	p := &rs.slots[at].paged
	if p.isEmpty() || !p.incomplete && !p.has(key) {
		return false
	}
	_, inTable := rs.table.Get(at, key)
	return !inTable
}

// pageOut replaces the record of a key with its fingerprint.
func (rs *records) pageOut(at yr.Slot, key []byte, expires int64) error {
	if err := rs.markPagedOut(at); err != nil {
		return err
	}
	rs.slots[at].paged.add(key, expires)
	rs.table.Delete(at, key)
	return nil
}

func (rs *records) markPagedOut(at yr.Slot) error {
	if mark, ok := rs.table.Get(at, markKey); ok && mark.Flags&hasPagedOut == 0 {
		return rs.put(at, markKey, &Record{Version: mark.Version, Flags: hasPagedOut})
	}
	return nil
}

// tellFingerprints sends all fingerprints of a slot to its replicas.
func (rp *replicator) tellFingerprints(s *slot, at yr.Slot) {
	for some := range slices.Chunk(s.paged.fingerprints, fingerprintsPerItem) {
		value, _ := binary.Append(nil, binary.LittleEndian, some) // numbers can always be encoded
		rp.copyChange(s, &wire.KeyItem{Code: copyFingerprints, Index: uint32(at), Number: s.paged.groups, Value: value})
	}
	if s.paged.incomplete {
		rp.copyChange(s, &wire.KeyItem{Code: copyIncomplete, Index: uint32(at)})
	}
}

// learnPaging applies an item of a copy that is about paged-out keys.
func (rs *records) learnPaging(at yr.Slot, i *wire.KeyItem) error {
	p := &rs.slots[at].paged
	switch i.Code {
	case copyPageOut:
		return rs.pageOut(at, i.Key, 0)
	case copyComplete:
		p.incomplete = false
		return nil
	case copyIncomplete:
		p.incomplete = true
	case copyFingerprints:
		p.groups |= i.Number
		for rest := i.Value; len(rest) >= 8; rest = rest[8:] {
			p.insert(binary.LittleEndian.Uint64(rest))
		}
	}
	return rs.markPagedOut(at)
}
