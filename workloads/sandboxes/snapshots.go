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
	"strings"
	"time"

	core "yr/pkg/yr"
	"yr/sdk/go/records"
)

// Snapshots of a sandbox's files are in the tenant's records, so any node can restore them.

const (
	snapshotPrefix = "yr.sandbox/snapshots/" // and the snapshot's ID
	pausedPrefix   = "yr.sandbox/paused/"    // and the sandbox's ID
	chunkPrefix    = "yr.sandbox/chunks/"

	chunkBytes       = 4 << 20
	maxSnapshotBytes = 1 << 30 // compressed
)

// Snapshot is the stored description of a snapshot.
type Snapshot struct {
	ID      string    `json:"id"`
	Name    string    `json:"name,omitempty"`
	Spec    Spec      `json:"spec"`
	Size    int64     `json:"size"`
	Expires time.Time `json:"expires,omitzero"`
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
	return n, s.store(ctx, box, snapshotPrefix+n.ID, n)
}

// Pause stores the files of a sandbox for some time, and ends its processes. Repeating it is no error.
func (s Service) Pause(ctx context.Context, id string, ttl time.Duration) (*Snapshot, error) {
	box, err := s.Find(ctx, id)
	if core.CodeOf(err) == core.InstanceNotFound {
		return s.load(ctx, pausedPrefix+id)
	} else if err != nil {
		return nil, err
	}
	n := newSnapshot()
	n.Expires = time.Now().Add(ttl)
	if err := s.store(ctx, box, pausedPrefix+id, n, records.TTL(ttl)); err != nil {
		return nil, err
	}
	return n, box.Instance.Terminate(ctx)
}

// Resume starts a paused sandbox on any node. Repeating it is no error.
func (s Service) Resume(ctx context.Context, id string) (*Sandbox, error) {
	n, err := s.load(ctx, pausedPrefix+id)
	if core.CodeOf(err) == core.ObjectNotFound {
		return s.Find(ctx, id)
	} else if err != nil {
		return nil, err
	}
	box, err := s.Create(ctx, id, n.Spec, n)
	if err != nil {
		return nil, err
	}
	return box, s.deleteSnapshot(ctx, pausedPrefix+id)
}

// Snapshot finds a snapshot.
func (s Service) Snapshot(ctx context.Context, id string) (*Snapshot, error) {
	return s.load(ctx, snapshotPrefix+id)
}

// Snapshots lists the snapshots, ordered by ID.
func (s Service) Snapshots(ctx context.Context) (list []*Snapshot, _ error) {
	for record, err := range s.Client.Records().List(ctx, snapshotPrefix) {
		n := &Snapshot{}
		if err := cmp.Or(err, json.Unmarshal(record.Value, n)); err != nil {
			return nil, err
		}
		list = append(list, n)
	}
	return list, nil
}

// DeleteSnapshot deletes a snapshot.
func (s Service) DeleteSnapshot(ctx context.Context, id string) error {
	return s.deleteSnapshot(ctx, snapshotPrefix+id)
}

func (s Service) load(ctx context.Context, key string) (*Snapshot, error) {
	record, err := s.Client.Records().Get(ctx, key)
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
	var txn records.Txn
	for _, key := range keys {
		txn.Do = append(txn.Do, records.Write{Key: key, Delete: true})
	}
	_, err := s.Client.Records().Apply(ctx, txn)
	return err
}

func (s Service) store(ctx context.Context, box *Sandbox, key string, n *Snapshot, options ...records.WriteOption) error {
	d, err := s.Describe(ctx, box)
	if err != nil {
		return err
	}
	n.Spec = d.Spec
	if !strings.Contains(n.Spec.Image, "@") { // a digest alone means the node's default image
		n.Spec.Image += "@" + d.Digest
	}
	layer, err := box.request(ctx, http.MethodGet, "/changes", nil)
	if err != nil {
		return err
	}
	defer layer.Close()
	if err := s.storeChunks(ctx, layer, n, options); err != nil {
		_ = s.deleteKeys(context.WithoutCancel(ctx), n.chunks())
		return err
	}
	text, err := json.Marshal(n)
	if err == nil {
		_, err = s.Client.Records().Put(ctx, key, text, options...)
	}
	return err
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
		if _, err := s.Client.Records().Put(ctx, n.chunk(n.Size-size), chunk.Bytes(), options...); err != nil {
			return err
		}
	}
}

func (s Service) restore(ctx context.Context, box *Sandbox, n *Snapshot) error {
	layer, pipe := io.Pipe()
	defer layer.Close()
	go func() {
		defer pipe.Close()
		for _, key := range n.chunks() {
			record, err := s.Client.Records().Get(ctx, key)
			if err == nil {
				_, err = pipe.Write(record.Value)
			}
			if err != nil {
				_ = pipe.CloseWithError(err)
				return
			}
		}
	}()
	body, err := box.request(ctx, http.MethodPost, "/changes", layer)
	if err != nil {
		return err
	}
	return body.Close()
}
