package secondlevel

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"yr/pkg/durable"
	"yr/pkg/yr"
)

// Without a directory or bucket, a large value is stored in the records in chunks. The chunks belong to an upload, which has a random ID
// and becomes the key's value when the key's head names that ID.
const (
	uploadsPrefix = "keys/uploads/" // ID: a manifest as JSON, written first and removed last
	activePrefix  = "keys/active/"  // ID: empty; it expires when the writer has died
	chunksPrefix  = "keys/chunks/"  // ID/NUMBER: bytes

	// chunkBytes is part of the format.
	chunkBytes = 2 << 20
	// chunksAtOnce bounds a node's memory for all values together, and the delay for other writes to the records.
	chunksAtOnce = 4
	// dropAtOnce chunks are removed in one transaction, during which the masters apply no other.
	dropAtOnce = 8

	chunkTimeout    = 30 * time.Second // for one request to the masters
	activeFor       = 2 * time.Minute  // after the last chunk was written
	collectInterval = 3 * time.Minute
)

var errAbandoned = errors.New("the write stood still for so long that its parts were removed; write it again")

var chunkBuffers = sync.Pool{New: func() any { return new([chunkBytes]byte) }}

// manifest says what an upload is for.
type manifest struct {
	Head string `json:"head"` // the record that may refer to the upload
	Size uint64 `json:"size"`
}

// upload is a value whose chunks are written. It implements Staged.
type upload struct {
	r   *records
	key Key
	id  string
	sum uint32
	// intact holds until the removal of the upload begins. Every write of the upload has this condition.
	intact durable.Condition
}

func chunkKey(id string, offset uint64) string {
	return fmt.Sprintf("%s%s/%d", chunksPrefix, id, offset/chunkBytes)
}

// transact applies a transaction, with a timeout.
func (r *records) transact(ctx context.Context, t durable.Txn) (durable.Result, error) {
	ctx, stop := context.WithTimeout(ctx, chunkTimeout)
	defer stop()
	t.UseReserve = r.useReserve.Load()
	return r.store.Apply(ctx, t)
}

// fetch reads a record, with a timeout. A missing record has revision 0.
func (r *records) fetch(ctx context.Context, key string) (durable.Record, error) {
	ctx, stop := context.WithTimeout(ctx, chunkTimeout)
	defer stop()
	record, _, err := r.store.Get(ctx, key)
	return record, err
}

// writeChunks makes an upload of a value.
func (r *records) writeChunks(ctx context.Context, k Key, size uint64, value io.ReaderAt) (Staged, error) {
	u := &upload{r: r, key: k, id: newUploadID(k)}
	if err := u.write(ctx, size, io.NewSectionReader(value, 0, whole)); err != nil {
		u.Discard()
		return nil, failed(ctx, "keep "+k.String(), err)
	}
	return u, nil
}

func (u *upload) write(ctx context.Context, size uint64, value io.Reader) error {
	about, err := json.Marshal(manifest{Head: headsPrefix + u.key.path(), Size: size})
	if err != nil {
		return err
	}
	active := durable.Write{Key: activePrefix + u.id, TTL: activeFor}
	begun, err := u.r.transact(ctx, durable.Txn{Do: []durable.Write{{Key: uploadsPrefix + u.id, Value: about}, active}})
	if err != nil {
		return err
	}
	u.intact = durable.Condition{Key: uploadsPrefix + u.id, Revision: begun.Revision}
	return u.r.eachChunk(ctx, size, func(ctx context.Context, from, to uint64) func() error {
		buffer := chunkBuffers.Get().(*[chunkBytes]byte) //nolint:forcetypeassert // nothing else is put there
		chunk := buffer[:to-from]
		if _, err := io.ReadFull(value, chunk); err != nil {
			return func() error { return yr.Wrap("read its value", yr.Internal, err) }
		}
		u.sum = crc32.Update(u.sum, castagnoli, chunk)
		return func() error {
			result, err := u.r.transact(ctx, durable.Txn{
				If: []durable.Condition{u.intact},
				Do: []durable.Write{{Key: chunkKey(u.id, from), Value: chunk}, active},
			})
			if err != nil {
				return err // the request may still use the buffer
			}
			chunkBuffers.Put(buffer)
			if !result.OK {
				return errAbandoned
			}
			return nil
		}
	})
}

// eachChunk calls prepare for the chunks of a value in order, and runs the transfers that it returns concurrently. After a failure it
// starts no more transfers and waits for the running ones, so no chunk arrives after its upload was collected.
func (r *records) eachChunk(ctx context.Context, size uint64, prepare func(ctx context.Context, from, to uint64) func() error) error {
	group, inner := errgroup.WithContext(ctx)
	for from := uint64(0); from < size && r.moving.Acquire(inner, 1) == nil; from += chunkBytes {
		transfer := prepare(ctx, from, min(from+chunkBytes, size))
		group.Go(func() error {
			defer r.moving.Release(1)
			return transfer()
		})
	}
	if err := group.Wait(); err != nil {
		return err
	}
	return ctx.Err()
}

// Commit implements Staged.
func (u *upload) Commit(ctx context.Context, m Meta) error {
	defer u.Discard() // if it failed, or a later version was faster
	h := head{Meta: m, name: u.key.Name, sum: u.sum}
	return u.r.putHead(ctx, u.key, m.Version, append(h.append(nil), u.id...), u.intact)
}

// Discard implements Staged.
func (u *upload) Discard() { u.r.dropUpload(u.id) }

// readChunks reads the value of a head. The error is fs.ErrNotExist if a chunk is gone.
func (r *records) readChunks(ctx context.Context, h *head, id string, buffer func(uint64) ([]byte, error)) error {
	b, err := buffer(h.Size)
	if err != nil {
		return err
	}
	err = r.eachChunk(ctx, h.Size, func(ctx context.Context, from, to uint64) func() error {
		return func() error {
			chunk, err := r.fetch(ctx, chunkKey(id, from))
			if err == nil && chunk.Revision == 0 {
				return fs.ErrNotExist
			}
			copy(b[from:to], chunk.Value)
			return err
		}
	})
	if err == nil && checksum(b[:h.Size]) != h.sum {
		return ErrDamaged
	}
	return err
}

// dropUpload collects an upload in the background. After a failure, collectOrphans removes the upload later.
func (r *records) dropUpload(id string) {
	r.collecting.Go(func() { _ = r.collect(r.life, id) })
}

// collect removes an upload unless its key's head names it.
func (r *records) collect(ctx context.Context, id string) error {
	m, fenced, err := r.fenceUpload(ctx, id)
	if !fenced {
		return err
	}
	for from := uint64(0); from < m.Size; {
		var t durable.Txn
		for ; from < m.Size && len(t.Do) < dropAtOnce; from += chunkBytes {
			t.Do = append(t.Do, durable.Write{Key: chunkKey(id, from), Delete: true})
		}
		if _, err := r.transact(ctx, t); err != nil {
			return err
		}
	}
	_, err = r.transact(ctx, durable.Txn{Do: []durable.Write{{Key: uploadsPrefix + id, Delete: true}, {Key: activePrefix + id, Delete: true}}})
	return err
}

// fenceUpload gives the manifest of an unreferenced upload a new revision, so that the upload can no longer be committed or extended.
func (r *records) fenceUpload(ctx context.Context, id string) (m manifest, fenced bool, err error) {
	about, err := r.fetch(ctx, uploadsPrefix+id)
	if err != nil || about.Revision == 0 {
		return m, false, err
	}
	if err := json.Unmarshal(about.Value, &m); err != nil {
		return m, false, err
	}
	for {
		current, err := r.fetch(ctx, m.Head)
		if err != nil || seenNow(0, &current).upload == id {
			return m, false, err
		}
		result, err := r.transact(ctx, durable.Txn{
			If: []durable.Condition{{Key: m.Head, Revision: current.Revision}},
			Do: []durable.Write{{Key: about.Key, Value: about.Value}},
		})
		if err != nil || result.OK {
			return m, result.OK, err
		}
	}
}

// collectOrphans collects the uploads that were left behind: by a crash, or by a node of a version without chunks.
func (r *records) collectOrphans(ctx context.Context) error {
	for about, err := range durable.All(ctx, r.store, uploadsPrefix) {
		if err != nil {
			return err
		}
		id := about.Key[len(uploadsPrefix):]
		active, err := r.fetch(ctx, activePrefix+id)
		if err == nil && active.Revision == 0 {
			err = r.collect(ctx, id)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
