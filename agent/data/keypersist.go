package data

// Saving keys when the last node stops, and loading them at its next start. agent/keys/persist.go decides whether they are
// still current. Nothing is saved while the node runs, so a node that was killed begins without keys.

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"

	"yr/agent/keys"
	"yr/agent/values"
	"yr/pkg/yr"
)

// Persistence says where keys outlive a stop.
type Persistence struct {
	File string // empty: nowhere
	// Cluster returns the ID of the cluster. A master of a new cluster may learn it only after its agent has opened.
	Cluster func() yr.ClusterID
}

// StoppedValues are the large values of a node that has stopped. objects.Table documents the methods.
type StoppedValues interface {
	Persistable(object yr.ID) (lastUse uint64, onDisk, ok bool)
	Persist(ctx context.Context, object yr.ID) error
	Unpersist(object yr.ID)
}

var (
	errNotPersistent = errors.New("they were not written to the second level, and values.ds_worker.spill_persist is off")
	errNotLast       = errors.New("no other node has a copy, and only the last node of a cluster saves its keys")
	errNotHere       = errors.New("their values refer to objects, or were on other nodes")
)

// savedKey is a key that is being saved.
type savedKey struct {
	keys.KeyRecord
	lastUse   uint64 // 0 for a value in the record
	onDisk    bool   // its value was there before the stop
	discarded bool
}

func (k *savedKey) evictable() bool {
	return yr.WriteMode(k.Mode) == yr.MemoryEvict || yr.WriteMode(k.Mode) == yr.WriteBackEvict
}

func (d *System[W]) fileOwner() string {
	return string(d.opt.Persistence.Cluster()) + "/" + d.opt.Tag.String()
}

// AwaitSuccessor returns when a node that has taken over all slots has this node's map, or ctx ends. It is called
// without the lock. Any question will do, because a primary responds only once it has the map of the asker.
func (d *System[W]) AwaitSuccessor(ctx context.Context) {
	responded := make(chan struct{})
	d.Whole(func() { d.keyState.Stat("", []byte("any"), func(*keys.Stat, error) { close(responded) }) })
	select {
	case <-responded:
	case <-ctx.Done():
	}
}

// SaveKeys saves the keys that would end with this node. It returns how many end all the same, and why. Call it after
// Rest, when no key can change any more.
func (d *System[W]) SaveKeys(ctx context.Context, large StoppedValues) (discarded int, why error) {
	if d.keyState.Node == nil {
		return 0, nil
	}
	file := keyFile{stop: d.keyState.StopIfAlone()}
	if d.opt.Persistence.File == "" {
		why = errNotPersistent
	} else if file.stop.Birth == 0 {
		why = errNotLast
	}
	var list []savedKey
	total := 0
	d.keyState.EachVolatile(func(key []byte, r *keys.Record) {
		if tenant, _, ok := bytes.Cut(key, []byte("$")); ok && yr.Tenant(tenant).IsHidden() {
			return
		}
		total++
		k, ok := savedKey{KeyRecord: keys.KeyRecord{Key: key, Record: keys.WithOneHolder(r)}}, why == nil
		if ok && !r.Object.IsZero() {
			k.lastUse, k.onDisk, ok = large.Persistable(r.Object)
		}
		if ok {
			list = append(list, k)
		}
	})
	if len(list) > 0 {
		slices.SortFunc(list, func(a, b savedKey) int { return cmp.Compare(a.lastUse, b.lastUse) })
		if err := persistValues(ctx, list, large); err != nil {
			why = fmt.Errorf("their values did not reach the disk (%w); give it more room, or the stop more time", err)
		}
		for i := range list {
			if !list[i].discarded {
				file.records = append(file.records, list[i].KeyRecord)
			}
		}
		file.owner = d.fileOwner()
		if err := os.WriteFile(d.opt.Persistence.File, file.encode(), 0o600); err != nil {
			return total, err
		}
	}
	return total - len(file.records), cmp.Or(why, errNotHere)
}

// persistValues writes the values in memory to disk: first those that must not be evicted, and the most recently used
// before the others. A full disk loses its oldest evictable values for them. It returns why any key was discarded.
func persistValues(ctx context.Context, list []savedKey, large StoppedValues) (why error) {
	oldest := 0
	for _, evictable := range []bool{false, true} {
		for i := len(list) - 1; i >= 0; i-- {
			k := &list[i]
			if k.Object.IsZero() || k.onDisk || k.evictable() != evictable {
				continue
			}
			err := large.Persist(ctx, k.Object)
			why = cmp.Or(why, err)
			for ; yr.CodeOf(err) == yr.DiskFull && oldest < len(list) && (oldest < i || !evictable); oldest++ {
				if victim := &list[oldest]; victim.onDisk && victim.evictable() {
					large.Unpersist(victim.Object)
					victim.discarded = true
					err = large.Persist(ctx, k.Object)
				}
			}
			k.discarded = err != nil
		}
	}
	return why
}

// loadKeys takes the file of the last stop. It deletes the file, which is outdated as soon as a key changes.
func (d *System[W]) loadKeys() error {
	path, k := d.opt.Persistence.File, &d.keyState
	content, err := os.ReadFile(path)
	if path == "" || errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err := os.Remove(path); err != nil {
		return yr.Wrap("remove the saved keys", yr.DiskFailed, err)
	}
	var file keyFile
	if err == nil {
		file, err = decodeKeyFile(content)
	}
	if err != nil {
		k.counts.damaged++
		d.opt.Log.Warn().Err(err).Str("file", path).Msg("the saved keys cannot be read; the node begins without them")
		return nil
	}
	p := &keys.Persisted{Stop: file.stop, Records: map[yr.Slot][]keys.KeyRecord{}, Done: func(restored int) {
		k.counts.restored, k.counts.notRestored = uint64(restored), uint64(len(file.records)-restored) //nolint:gosec // not negative
		d.opt.Log.Info().Int("restored", restored).Int("saved", len(file.records)).
			Msg("the saved keys are restored, unless they are damaged, do not fit or may have changed on another node")
	}}
	if file.owner != d.fileOwner() {
		p.Done(0)
		return nil
	}
	for _, r := range file.records {
		hints := values.HintsOf(yr.WriteMode(r.Mode), keys.IsForDisk(&r.Record))
		if !r.Object.IsZero() && !d.objects().Reattach(r.Key, r.Object, hints) {
			k.counts.damaged++
			continue
		}
		slot := yr.SlotOf("", r.Key)
		p.Records[slot] = append(p.Records[slot], r)
	}
	k.Resume(p)
	return nil
}
