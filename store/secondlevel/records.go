package secondlevel

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"hash/maphash"
	"io"
	"io/fs"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"

	"yr/pkg/durable"
	"yr/pkg/yr"
)

// records keeps values in the cluster's records, under two names:
//
//	keys/heads/<slot>/<name>     the head, with the value if that is short
//	keys/values/<slot>/<name>    a longer value, so that loading a slot does not read it
//
// Both change in one transaction, on the condition that nobody else has changed the
// first since: so an earlier version never replaces a later one.
//
// Values that are too large for records are in chunks (chunks.go), and the ID of their upload
// follows the head. Or they are in another Level, if there is one, and only their heads are here. That level has the bytes before the head tells of them, and until
// no head does. Bytes of a write that a crash cut short stay there until the key has
// another large value.
type records struct {
	store durable.Store
	large Level // nil: there is none

	batcher    batcher
	useReserve atomic.Bool // see Configured.UseReserve

	sweep errgroup.Group // removes large values that no head tells of any more

	moving     *semaphore.Weighted // chunks on their way
	collecting sync.WaitGroup      // removes uploads, until life ends
	life       context.Context     //nolint:containedctx // ends with Close
	end        context.CancelFunc

	mu   sync.Mutex
	seed maphash.Seed
	last [1 << 14]seen // by hash
}

// seen is the record of a key as this node left it. Homes write their keys over and
// over, and with the right revision a write takes one round trip and not two.
type seen struct {
	hash     uint64
	revision durable.Revision // 0: there is none
	version  uint64           // the latest that there was
	size     uint64           // of the value
	upload   string           // that has the value, if it is in chunks
}

const (
	headsPrefix  = "keys/heads/"
	valuesPrefix = "keys/values/"

	// RecordsMost is the largest value that lies in one record.
	RecordsMost = durable.MaxInline
	// withHead is the size up to which a value lies with its head.
	withHead = 4 << 10
)

// newRecords returns the Level of a cluster's records. Values over RecordsMost go to
// large, which it closes, or into chunks if that is nil. The store is the caller's.
func newRecords(store durable.Store, large Level) *records {
	r := &records{store: store, large: large, seed: maphash.MakeSeed(), moving: semaphore.NewWeighted(chunksAtOnce)}
	r.life, r.end = context.WithCancel(context.Background())
	r.sweep.SetLimit(sweepers)
	return r
}

func (r *records) Close(ctx context.Context) error {
	r.end()
	r.batcher.running.Wait()
	r.collecting.Wait()
	err := r.sweep.Wait()
	if r.large != nil {
		err = errors.Join(err, r.large.Close(ctx))
	}
	return err
}

func (k Key) path() string { return slotName(k.Slot) + "/" + fold(k.Name) }

func (r *records) Put(ctx context.Context, k Key, m Meta, value io.ReaderAt) error {
	op := "keep " + k.String()
	switch {
	case m.Size > RecordsMost && r.large != nil:
		return r.putLarge(ctx, k, m, value)
	case m.Size > RecordsMost:
		staged, err := r.writeChunks(ctx, k, m.Size, value)
		if err != nil {
			return err
		}
		return staged.Commit(ctx, m)
	}
	b := make([]byte, m.Size)
	if n, err := value.ReadAt(b, 0); n < len(b) {
		return yr.Wrap(op, yr.Internal, fmt.Errorf("read its value: %w", err))
	}
	h := head{Meta: m, name: k.Name, sum: crc32.Checksum(b, castagnoli)}
	return failed(ctx, op, r.change(ctx, k, h.length()+m.Size, func(latest uint64) []durable.Write {
		if latest > m.Version {
			return nil
		}
		if m.Size <= withHead {
			return []durable.Write{{Value: append(h.append(make([]byte, 0, h.length()+m.Size)), b...)}}
		}
		return []durable.Write{{Value: h.append(nil)}, {Value: b}}
	}))
}

// putLarge has the bytes written before the head.
func (r *records) putLarge(ctx context.Context, k Key, m Meta, value io.ReaderAt) error {
	if err := r.large.Put(ctx, k, m, value); err != nil {
		return err
	}
	h := head{Meta: m, name: k.Name}
	return r.putHead(ctx, k, m.Version, h.append(nil))
}

// putHead writes the record of a value whose bytes are elsewhere, unless there is a later version.
func (r *records) putHead(ctx context.Context, k Key, version uint64, record []byte, guards ...durable.Condition) error {
	return failed(ctx, "keep "+k.String(), r.change(ctx, k, uint64(len(record)), func(latest uint64) []durable.Write {
		if latest > version {
			return nil
		}
		return []durable.Write{{Value: record}}
	}, guards...))
}

func (r *records) Stage(ctx context.Context, k Key, size uint64, value io.ReaderAt) (Staged, error) {
	if r.large == nil {
		return r.writeChunks(ctx, k, size, value)
	}
	staged, err := r.large.Stage(ctx, k, size, value)
	if staged == nil {
		return nil, err
	}
	return stagedLarge{staged, r, k}, nil
}

// stagedLarge is a value that is staged in the level for large ones.
type stagedLarge struct {
	Staged
	r   *records
	key Key
}

func (s stagedLarge) Commit(ctx context.Context, m Meta) error {
	if err := s.Staged.Commit(ctx, m); err != nil {
		return err
	}
	h := head{Meta: m, name: s.key.Name}
	return s.r.putHead(ctx, s.key, m.Version, h.append(nil))
}

// apart reports whether the value has a record of its own.
func (s seen) apart() bool { return s.size > withHead && s.size <= RecordsMost }

// dropLarge removes a large value that has been replaced or deleted.
func (r *records) dropLarge(ctx context.Context, k Key, upTo uint64) {
	if r.large == nil {
		return
	}
	r.sweep.Go(func() error {
		ctx, stop := context.WithTimeout(context.WithoutCancel(ctx), sweeping)
		defer stop()
		_ = r.large.Delete(ctx, k, upTo) // or with the key's next large value
		return nil
	})
}

// after is what is known when a write of the head has succeeded.
func (s seen) after(w *durable.Write, revision durable.Revision) seen {
	if w.Delete {
		return seen{hash: s.hash, version: s.version}
	}
	return seenNow(s.hash, &durable.Record{Revision: revision, Value: w.Value})
}

func (r *records) recall(path string) seen {
	hash := maphash.String(r.seed, path)
	r.mu.Lock()
	defer r.mu.Unlock()
	if s := r.last[hash%uint64(len(r.last))]; s.hash == hash {
		return s
	}
	return seen{hash: hash}
}

func (r *records) remember(s seen) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.last[s.hash%uint64(len(r.last))] = s
}

func (r *records) Get(ctx context.Context, k Key, version uint64, room func(uint64) ([]byte, error)) (Meta, error) {
	op := "read " + k.String()
	for last := durable.Revision(0); ; {
		h, rest, revision, err := r.head(ctx, k)
		if err == nil && h.Version < version {
			err = fs.ErrNotExist
		}
		if err != nil {
			return Meta{}, failed(ctx, op, err)
		}
		if h.Size > RecordsMost && len(rest) > 0 {
			if revision == last {
				return Meta{}, failed(ctx, op, ErrDamaged)
			}
			if err := r.readChunks(ctx, &h, string(rest), room); !errors.Is(err, fs.ErrNotExist) {
				return h.Meta, failed(ctx, op, err)
			}
			last = revision // it may have been replaced meanwhile
			continue
		}
		if h.Size > RecordsMost {
			m, err := r.getLarge(ctx, k, &h, room)
			if yr.CodeOf(err) == yr.ObjectNotFound && revision != last {
				last = revision // it may have been replaced by a small one
				continue
			}
			return m, err
		}
		if h.Size > withHead {
			record, _, err := r.store.Get(ctx, valuesPrefix+k.path())
			if err != nil {
				return Meta{}, failed(ctx, op, err)
			}
			rest = record.Value
			if crc32.Checksum(rest, castagnoli) != h.sum && revision != last {
				last = revision // it may have been replaced between the two
				continue
			}
		}
		return h.Meta, failed(ctx, op, readValue(&h, rest, bytes.NewReader(nil), room))
	}
}

func (r *records) getLarge(ctx context.Context, k Key, h *head, room func(uint64) ([]byte, error)) (Meta, error) {
	if r.large == nil {
		return Meta{}, yr.E("read "+k.String(), yr.DiskFailed,
			"it was kept in another place, for large values, which this node does not know; configure all nodes alike")
	}
	m, err := r.large.Get(ctx, k, h.Version, room)
	if m.Version == h.Version {
		m = h.Meta // Expire changes nothing but the head
	}
	return m, err
}

// head reads a key's first record.
func (r *records) head(ctx context.Context, k Key) (h head, rest []byte, revision durable.Revision, err error) {
	record, ok, err := r.store.Get(ctx, headsPrefix+k.path())
	if err == nil && !ok {
		err = fs.ErrNotExist
	}
	if err != nil {
		return h, nil, 0, err
	}
	h, err = parse(record.Value)
	if err == nil && h.name != k.Name {
		err = ErrDamaged
	}
	if err != nil {
		return h, nil, 0, err
	}
	return h, record.Value[h.length():], record.Revision, nil
}

func (r *records) Expire(ctx context.Context, k Key, version uint64, expires int64) error {
	op := "change the expiry of " + k.String()
	for {
		h, rest, revision, err := r.head(ctx, k)
		if err == nil && h.Version < version {
			err = fs.ErrNotExist
		}
		if err != nil || h.Version > version {
			return failed(ctx, op, err)
		}
		h.Expires = expires
		path := headsPrefix + k.path()
		result, err := r.store.Apply(ctx, durable.Txn{
			If: []durable.Condition{{Key: path, Revision: revision}},
			Do: []durable.Write{{Key: path, Value: append(h.append(nil), rest...)}},
			// The record keeps its size, and nobody retries.
			UseReserve: true,
		})
		if err != nil || result.OK {
			return failed(ctx, op, err)
		}
	}
}

func (r *records) Delete(ctx context.Context, k Key, upTo uint64) error {
	err := r.change(ctx, k, 0, func(latest uint64) []durable.Write {
		if latest > upTo {
			return nil
		}
		return []durable.Write{{Delete: true}}
	})
	return failed(ctx, "delete "+k.String(), err)
}

func (r *records) Load(ctx context.Context, first, last yr.Slot, f func(k Key, m Meta) error) error {
	from, to := headsPrefix+slotName(first)+"/", durable.PrefixEnd(headsPrefix+slotName(last)+"/")
	return r.loadHeads(ctx, loading(first, last), from, to, f)
}

func (r *records) List(ctx context.Context, slot yr.Slot, prefix string, f func(k Key, m Meta) error) error {
	from := headsPrefix + slotName(slot) + "/" + foldPrefix(prefix)
	return r.loadHeads(ctx, loading(slot, slot), from, durable.PrefixEnd(from), onlyWith(prefix, f))
}

func (r *records) Stat(ctx context.Context, k Key) (Meta, error) {
	h, _, _, err := r.head(ctx, k)
	return h.Meta, failed(ctx, "find "+k.String(), err)
}

func (r *records) loadHeads(ctx context.Context, op, from, to string, f func(k Key, m Meta) error) error {
	damaged := 0
	for {
		page, err := r.store.Range(ctx, from, to, 0)
		if err != nil {
			return failed(ctx, op, err)
		}
		for _, record := range page.Records {
			h, err := parse(record.Value)
			if err != nil {
				damaged++
				continue
			}
			slot, _ := parseSlot(record.Key[len(headsPrefix):][:3])
			if err := f(Key{slot, h.name}, h.Meta); err != nil {
				return failed(ctx, op, err)
			}
		}
		if !page.More {
			break
		}
		from = page.Records[len(page.Records)-1].Key + "\x00"
	}
	if damaged > 0 {
		return &yr.Error{Op: op, Code: yr.DiskFailed, Msg: fmt.Sprintf("%d records are not whole", damaged), Err: ErrDamaged}
	}
	return nil
}
