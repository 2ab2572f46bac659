package keys

import (
	"bytes"

	"yr/pkg/wire"
	"yr/pkg/yr"
)

// records owns the table, the versions of writes, and the references of records to large values.
type records struct {
	*env
	table   Table
	version uint64 // of the last write that is known here
	written int    // bytes since the table was cleaned
	scratch Record // saves an allocation for each key
	loaded  Record // the same for the record that bind or read has found
}

// each visits all records of a slot. f must not change the table.
func (rs *records) each(slot yr.Slot, f func(key []byte, r *Record)) {
	for cursor, more := uint64(0), true; more; {
		cursor, more = rs.table.Range(slot, cursor, 1024, func(key []byte, r Record) {
			if key[0] != 0 {
				f(key, &r)
			}
		})
	}
}

// nextVersion is that of the next write: above all that this node knows of, and above
// what a former home could have given out with an older map.
//
// hot: every write.
func (rs *records) nextVersion() uint64 { return max(rs.version+1, rs.seats.version()<<32) }

// put writes a record, cleaning the table if it is full.
//
// hot: every key that is written.
func (rs *records) put(slot yr.Slot, key []byte, r *Record) error {
	rs.written += len(key) + len(r.Value) + len(r.Extra) + 64
	err := rs.table.Put(slot, key, r)
	for tries := 0; err != nil && tries < 4 && rs.table.Step(1<<20); tries++ {
		err = rs.table.Put(slot, key, r)
	}
	if err == nil {
		rs.slots[slot].paged.remove(key)
	}
	return err
}

// mark says that the records of a slot are whole, so that this is known after a crash.
func (rs *records) mark(at yr.Slot, born uint64) error {
	if rs.slots[at].born = born; rs.cluster == nil && rs.secondLevel == nil {
		return nil
	}
	mark := Record{Version: born}
	if !rs.slots[at].paged.isEmpty() {
		mark.Flags = hasPagedOut
	}
	return rs.put(at, markKey, &mark)
}

// versionBound is the version that a write was given which is asked for again; 0 if it has been replaced since.
func (rs *records) versionBound(at yr.Slot, i *wire.KeyItem) uint64 {
	if r, ok := rs.table.Get(at, i.Key); ok && r.Object == i.Object && bytes.Equal(r.Value, i.Value) {
		return r.Version
	}
	return 0
}
