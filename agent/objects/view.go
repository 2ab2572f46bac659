package objects

import (
	"errors"
	"fmt"

	"yr/pkg/yr"
	"yr/store"
)

// maxListed bounds the objects that one list copies under the lock.
const maxListed = 100_000

// List returns up to maxListed objects.
func (t *Table) List() (list []yr.ObjectView) {
	t.names.Each(func(o *Object) bool {
		list = append(list, view(o))
		return len(list) < maxListed
	})
	return list
}

func view(o *Object) yr.ObjectView {
	v := yr.ObjectView{ID: o.ID, Job: o.Job(), State: o.State.String(), Size: o.Size(), Refs: o.References(), Contains: len(o.Contains)}
	if !o.Owner().IsZero() {
		v.Owner = o.Owner().String()
	}
	switch {
	case o.State != store.Ready:
	case o.Value.Kind == store.Shared:
		v.Where = "shm"
	case o.Value.Kind != store.Away:
		v.Where = "inline"
	case o.Value.Source.Node == "":
		v.Where = "disk"
	default:
		v.Where = "remote"
	}
	return v
}

// Explain describes an object for `yr why`.
func Explain(o *Object) yr.Explanation {
	v := view(o)
	reason := fmt.Sprintf("%d bytes, %s, %d references, owned by session %s", v.Size, v.Where, v.Refs, v.Owner)
	if o.State == store.Pending {
		reason = "the call that makes it has not ended"
	}
	return yr.Explanation{ID: o.ID.String(), Kind: "object", State: v.State, Reason: reason}
}

// Stats describes the node's shared memory.
func (t *Table) Stats() yr.StoreView {
	v, names := t.opt.Store.Stats(), t.names.Stats()
	v.Objects, v.Inline = names.Names, names.Inline
	return v
}

// Counters returns sizes and totals by the names of their metrics.
//
//nolint:gosec // counts are not negative
func (t *Table) Counters() map[string]uint64 {
	s, moved := t.Stats(), t.spill.Stats()
	counters := map[string]uint64{
		"objects": uint64(s.Objects), "segments": uint64(s.Segments), "loans": uint64(t.references.Len()),
		"store_live_bytes": s.Live, "store_leased_bytes": s.Leased, "inline_bytes": s.Inline,
		"puts_total": t.puts, "fetched_bytes_total": t.fetchedBytes,
		"spilled_bytes_total": moved.Spilled, "restored_bytes_total": moved.Restored, "file_backed_bytes_total": t.fileBytes,
		"spill_errors_total": moved.WriteErrors, "restore_errors_total": moved.ReadErrors,
		"keys_disk_damaged_total": moved.Damaged, "store_used_bytes": t.opt.Store.Occupied(),
	}
	if t.opt.Disk != nil {
		disk := t.opt.Disk.Stats()
		counters["disk_used_bytes"], counters["disk_objects"] = disk.Used, uint64(disk.Blobs)
		counters["disk_capacity_bytes"] = t.opt.Disk.Limit()
	}
	return counters
}

// Check verifies the table's invariants.
func (t *Table) Check() error { return errors.Join(t.names.Check(), t.spill.Check()) }

// MarkPrefixes adds the prefix of each object to a set.
func (t *Table) MarkPrefixes(used map[yr.Prefix]bool) {
	for o := range t.names.Each {
		used[o.ID.Prefix()] = true
	}
}
