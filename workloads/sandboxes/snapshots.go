package sandboxes

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"yr/pkg/durable"
	core "yr/pkg/yr"
	"yr/sdk/go/records"
	"yr/workloads/sandboxes/chunks"
)

// Snapshots of a sandbox's files are in the tenant's records, so any node can restore them.

const (
	snapshotPrefix = "yr.sandbox/snapshots/" // and the snapshot's ID
	pausedPrefix   = "yr.sandbox/paused/"    // and the ID of a sandbox of 0.2.0
	chunkPrefix    = "yr.sandbox/chunks/"

	chunkBytes       = 4 << 20
	maxSnapshotBytes = 256 << 30 // compressed

	// layerFormat is the archive of Disks.Export. Snapshots without a format are those of 0.2.0.
	layerFormat = 2
	// chunkedFormat is the content of that archive as a chunks.Stream. Only the copy in a sandbox's record has it.
	chunkedFormat = 3
)

// Snapshot is the stored description of a snapshot.
type Snapshot struct {
	ID      string    `json:"id"`
	Name    string    `json:"name,omitempty"`
	Spec    Spec      `json:"spec"`
	Size    int64     `json:"size"`
	Expires time.Time `json:"expires,omitzero"`
	Format  int       `json:"format,omitempty"`
	Warning string    `json:"warning,omitempty"` // why its image is not stored

	// These belong to chunkedFormat.
	Stream *chunks.Stream `json:"stream,omitempty"`
	Added  int64          `json:"added,omitempty"` // the bytes that the previous copy did not have
	Taken  time.Time      `json:"taken,omitzero"`  // when the sandbox was stopped
}

func (n *Snapshot) chunks() (keys []string) {
	for offset := int64(0); offset < min(n.Size, maxSnapshotBytes); offset += chunkBytes {
		keys = append(keys, n.chunk(offset))
	}
	return keys
}

func (n *Snapshot) chunk(offset int64) string { return fmt.Sprint(chunkPrefix, n.ID, "/", offset) }

func newSnapshot() *Snapshot { return &Snapshot{ID: "snap-" + strings.ToLower(rand.Text())} }

// TakeSnapshot stores the files of a sandbox, which keeps running.
func (s Service) TakeSnapshot(ctx context.Context, id, name string) (*Snapshot, error) {
	box, err := s.Find(ctx, id)
	if err != nil {
		return nil, err
	}
	n := newSnapshot()
	n.Name = name
	if box.record == nil {
		return n, s.storeLegacy(ctx, box, snapshotPrefix+n.ID, n)
	}
	frozen, err := box.request(ctx, http.MethodGet, "/freeze", nil)
	if err != nil {
		return nil, err
	}
	defer frozen.Close()
	r, err := s.ask(ctx, box.Node(), request{Op: opSnapshot, ID: id})
	if err != nil {
		return nil, err
	}
	r.Copy.Name = name
	return r.Copy, s.put(ctx, snapshotPrefix+r.Copy.ID, r.Copy)
}

// snapshot stores the files and the image of a sandbox of this node.
func (o *operation) snapshot(ctx context.Context) (*Snapshot, error) {
	n, err := o.export(ctx, o.r)
	if err != nil {
		return nil, err
	}
	n.Warning, err = o.keepImage(ctx, o.r.Digest)
	if err != nil {
		o.discard(ctx, n)
	}
	return n, err
}

// Snapshot finds a snapshot.
func (s Service) Snapshot(ctx context.Context, id string) (*Snapshot, error) {
	return s.load(ctx, snapshotPrefix+id)
}

// Snapshots lists up to limit wanted snapshots, ordered by ID and beginning at an ID.
func (s Service) Snapshots(ctx context.Context, from string, limit int, wanted func(*Snapshot) bool) ([]*Snapshot, error) {
	var list []*Snapshot
	from = snapshotPrefix + from
	for count, more := limit, true; more && len(list) < limit; count = durable.MaxPage {
		page, err := s.client.Records().Range(ctx, from, durable.PrefixEnd(snapshotPrefix), min(count, durable.MaxPage))
		if err != nil {
			return nil, err
		}
		more = page.More
		for _, record := range page.Records {
			n := &Snapshot{}
			if err := json.Unmarshal(record.Value, n); err != nil {
				return nil, err
			}
			if from = record.Key + "\x00"; wanted(n) && len(list) < limit {
				list = append(list, n)
			}
		}
	}
	return list, nil
}

// DeleteSnapshot deletes a snapshot.
func (s Service) DeleteSnapshot(ctx context.Context, id string) error {
	return s.deleteSnapshot(ctx, snapshotPrefix+id)
}

func (s Service) load(ctx context.Context, key string) (*Snapshot, error) {
	record, err := s.client.Records().Get(ctx, key)
	if errors.Is(err, records.ErrNotFound) {
		return nil, core.E("sandbox", core.ObjectNotFound, "there is no snapshot %.120q; it was deleted or has expired", key[strings.LastIndexByte(key, '/')+1:])
	}
	n := &Snapshot{}
	return n, cmp.Or(err, json.Unmarshal(record.Value, n))
}

func (s Service) deleteSnapshot(ctx context.Context, key string) error {
	n, err := s.load(ctx, key)
	if err != nil {
		return err
	}
	return s.deleteKeys(ctx, append(n.chunks(), key))
}

func (s Service) deleteKeys(ctx context.Context, keys []string) error {
	for some := range slices.Chunk(keys, durable.MaxTxn) {
		var txn records.Txn
		for _, key := range some {
			txn.Do = append(txn.Do, records.Write{Key: key, Delete: true})
		}
		if _, err := s.client.Records().Apply(ctx, txn); err != nil {
			return err
		}
	}
	return nil
}

// discard deletes the chunks of a snapshot that nothing refers to, also after the end of ctx. n may be nil.
func (s Service) discard(ctx context.Context, n *Snapshot) {
	if n == nil || n.Stream != nil { // trim deletes streams
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), requestTimeout)
	defer cancel()
	if err := s.deleteKeys(ctx, n.chunks()); err != nil {
		s.all.opt.Log.Warn().Err(err).Str("prefix", chunkPrefix+n.ID).Msg("unused records of a sandbox were not deleted")
	}
}

func (s Service) put(ctx context.Context, key string, n *Snapshot, options ...records.WriteOption) error {
	text, err := json.Marshal(n)
	if err == nil {
		_, err = s.client.Records().Put(ctx, key, text, options...)
	}
	return err
}

// export stores the chunks of a disk of this node.
func (s Service) export(ctx context.Context, r *record) (*Snapshot, error) {
	n := newSnapshot()
	n.Spec, n.Format = r.pinnedSpec(), layerFormat
	err := s.all.opt.Disks.Export(ctx, r.Disk, func(archive io.Reader) error { return s.storeChunks(ctx, archive, n, nil) })
	if err != nil {
		s.discard(ctx, n)
		return nil, err
	}
	return n, nil
}

func (s Service) storeChunks(ctx context.Context, layer io.Reader, n *Snapshot, options []records.WriteOption) error {
	var chunk bytes.Buffer
	for {
		chunk.Reset()
		size, err := chunk.ReadFrom(io.LimitReader(layer, chunkBytes))
		if err != nil || size == 0 {
			return err
		}
		n.Size += size
		if n.Size > maxSnapshotBytes {
			return core.E("snapshot", core.ParamInvalid, "the changed files exceed %d MB when compressed; delete some, or put them into the image", maxSnapshotBytes>>20)
		}
		if _, err := s.client.Records().Put(ctx, n.chunk(n.Size-size), chunk.Bytes(), options...); err != nil {
			return err
		}
	}
}

func (s Service) readChunks(ctx context.Context, n *Snapshot, to io.Writer) error {
	for _, key := range n.chunks() {
		record, err := s.client.Records().Get(ctx, key)
		if err == nil {
			_, err = to.Write(record.Value)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
