// Package chunks stores streams in the records, so that a stream which resembles an earlier one adds little.
//
// A set holds chunks by their checksums. Its head record keeps writers and removals apart: a removal gives the head a
// new value, which fails all earlier writers, and a writer gives it a new revision, which fails all earlier removals.
package chunks

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"slices"
	"strconv"
	"time"

	"yr/pkg/durable"
	"yr/pkg/yr"
)

const (
	headPrefix = "sandbox-sets/"  // followed by the set's name
	dataPrefix = "sandbox-files/" // followed by the set's name, and one of the next three
	chunkPart  = "/chunks/"       // and a checksum: a zstd frame
	indexPart  = "/index/"        // and a checksum: that frame's size. Listing the chunks would read them all.
	labelPart  = "/label"

	requestTimeout = 30 * time.Second
)

// ErrConflict is the failure of a writer or a removal that the other has interrupted.
var ErrConflict = yr.E("stored files", yr.Communication, "another request has changed them meanwhile; try again")

type checksum [sha256.Size]byte

// Set is a group of chunks.
type Set struct {
	Records durable.Store
	Name    string // begins with TENANT/
}

// Sets lists all sets.
func Sets(ctx context.Context, records durable.Store) (sets []Set, _ error) {
	for head, err := range durable.All(ctx, records, headPrefix) {
		if err != nil {
			return nil, err
		}
		sets = append(sets, Set{records, head.Key[len(headPrefix):]})
	}
	return sets, nil
}

func (s Set) headKey() string  { return headPrefix + s.Name }
func (s Set) labelKey() string { return dataPrefix + s.Name + labelPart }

func (s Set) key(part string, sum checksum) string {
	return dataPrefix + s.Name + part + hex.EncodeToString(sum[:])
}

func (s Set) get(ctx context.Context, key string) (durable.Record, bool, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	return s.Records.Get(ctx, key)
}

// applyAt applies a transaction if the head has a revision, and otherwise fails with ErrConflict.
func (s Set) applyAt(ctx context.Context, head durable.Revision, txn durable.Txn) (durable.Result, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	txn.If = append(slices.Clip(txn.If), durable.Condition{Key: s.headKey(), Revision: head})
	result, err := s.Records.Apply(ctx, txn)
	if err == nil && !result.OK && result.Current[len(txn.If)-1].Revision != head {
		err = ErrConflict
	}
	return result, err
}

// index returns the stored size of each chunk.
func (s Set) index(ctx context.Context) (map[checksum]int64, error) {
	ctx, cancel := context.WithTimeout(ctx, 10*requestTimeout)
	defer cancel()
	sizes, prefix := map[checksum]int64{}, dataPrefix+s.Name+indexPart
	for entry, err := range durable.All(ctx, s.Records, prefix) {
		if err != nil {
			return nil, err
		}
		if sum, _ := hex.DecodeString(entry.Key[len(prefix):]); len(sum) == sha256.Size {
			sizes[checksum(sum)], _ = strconv.ParseInt(string(entry.Value), 10, 64)
		}
	}
	return sizes, nil
}

// Label returns what SetLabel has stored, or nil if a removal has begun since.
func (s Set) Label(ctx context.Context) ([]byte, error) {
	label, _, err := s.get(ctx, s.labelKey())
	return label.Value, err
}

// Writer adds to a set. It is for one goroutine, but a set can have several writers.
type Writer struct {
	Added int64 // bytes of the new chunks

	set          Set
	head         durable.Record
	sizes        map[checksum]int64 // of the stored and the pending chunks
	pending      []durable.Write
	pendingBytes int
}

// Begin creates the set if necessary, and ends the removals that are in progress.
func (s Set) Begin(ctx context.Context) (*Writer, error) {
	for {
		head, found, err := s.get(ctx, s.headKey())
		if err != nil {
			return nil, err
		}
		if !found {
			head.Value = []byte(rand.Text())
		}
		w := &Writer{set: s, head: head}
		if _, err := w.Apply(ctx, durable.Txn{}); !errors.Is(err, ErrConflict) {
			return w, err
		}
	}
}

// Apply applies a transaction, unless a removal has begun since Begin. A Stream must be recorded this way.
func (w *Writer) Apply(ctx context.Context, txn durable.Txn) (durable.Result, error) {
	txn.Do = append(slices.Clip(txn.Do), durable.Write{Key: w.set.headKey(), Value: w.head.Value})
	for {
		result, err := w.set.applyAt(ctx, w.head.Revision, txn)
		if result.OK {
			w.head.Revision = result.Revision
		}
		isConflict := err != nil && len(result.Current) > len(txn.If)
		if !isConflict || !bytes.Equal(result.Current[len(txn.If)].Value, w.head.Value) {
			return result, err
		}
		w.head.Revision = result.Current[len(txn.If)].Revision // of another writer
	}
}

// SetLabel stores a description of the set.
func (w *Writer) SetLabel(ctx context.Context, label []byte) error {
	_, err := w.Apply(ctx, durable.Txn{Do: []durable.Write{{Key: w.set.labelKey(), Value: label}}})
	return err
}

// Trim removes the chunks that are not part of the stream which needed returns, and for nil the whole set. If needed
// fails, or a writer is active meanwhile, the chunks stay.
func (s Set) Trim(ctx context.Context, needed func() (*Stream, error)) error {
	head, found, err := s.get(ctx, s.headKey())
	if err != nil || !found {
		return err
	}
	kept, err := needed()
	if err != nil {
		return err
	}
	begun, err := s.applyAt(ctx, head.Revision, durable.Txn{Do: []durable.Write{
		{Key: s.headKey(), Value: []byte(rand.Text())}, {Key: s.labelKey(), Delete: true},
	}})
	if err != nil {
		return err
	}
	unused, err := s.index(ctx)
	if err == nil && kept != nil {
		_, err = s.resolve(ctx, kept, func(sum checksum) { delete(unused, sum) })
	}
	if err != nil {
		return err
	}
	var deletions []durable.Write
	for sum := range unused {
		deletions = append(deletions,
			durable.Write{Key: s.key(indexPart, sum), Delete: true}, durable.Write{Key: s.key(chunkPart, sum), Delete: true})
	}
	if kept == nil {
		deletions = append(deletions, durable.Write{Key: s.headKey(), Delete: true})
	}
	for some := range slices.Chunk(deletions, maxWrites) {
		if _, err := s.applyAt(ctx, begun.Revision, durable.Txn{Do: some}); err != nil {
			return err
		}
	}
	return nil
}
