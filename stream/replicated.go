package stream

// Replicated streams. Their elements and their state are in a Log, which any node can open. The broker keeps only
// the blocks that are not committed yet, and a few batches for each consumer. It uses no shared memory for them.

import (
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"yr/pkg/wire"
	"yr/pkg/yr"
)

const (
	// MaxReplicatedElement is the largest element of a replicated stream, in bytes.
	MaxReplicatedElement = 16 << 20
	// batchBytes is the size at which a commit takes no further block.
	batchBytes = 2 << 20
	// bufferBytes bounds the uncommitted blocks of a stream, and the batches that are cached for a consumer.
	bufferBytes = 8 << 20
	// retryFullDisk is how long a stream waits after a batch was refused for lack of space.
	retryFullDisk = 500 * time.Millisecond
	// trimEvery is how often acknowledged batches are deleted.
	trimEvery = 250 * time.Millisecond
)

// Log stores one replicated stream. Its methods never wait. Each calls done later, under the broker's guard.
type Log interface {
	// Commit stores the state and the batch atomically. The batch may be empty. One commit runs at a time.
	// After an error with the code DiskFull nothing was stored. After any other error the Log is unusable.
	Commit(state []byte, batch Batch, done func(error))
	// Read returns consecutive batches. The first has the element with this ID.
	Read(id uint64, done func([]Batch, error))
	// Trim deletes the batches that end at or before an element. It reports the Offset of the last, or 0.
	Trim(id uint64, done func(offset uint64, err error))
	// Remove deletes the stream.
	Remove()
}

// Batch holds the elements of one commit.
type Batch struct {
	First, Last uint64 // element IDs
	Size        uint64 // bytes of the elements alone
	Offset      uint64 // the sum of Size over this batch and all earlier ones
	Blocks      []byte
}

// replication is the part of a Stream that only a replicated stream has.
type replication struct {
	log       Log
	producers map[uint64]*Producer // by ID, including those that may resume

	dirty      bool          // the state has changed since the last commit began
	committing bool          // a commit is running
	backingOff bool          // the disk was full, so commits carry no elements for now
	waiting    []func(error) // callbacks for the end of the next commit

	written, freed uint64 // the Offset of the last batch that was committed, and of the last that was deleted
	trimmable      uint64 // Stream.given as of the last commit
	trimmed        uint64 // the ID up to which batches are deleted
	trimming       bool
}

// IsReplicated reports whether a stream lives here and is replicated.
func (b *Broker) IsReplicated(k Key) bool { return b.Has(k) && b.streams[k].replication != nil }

// IsConfigured reports whether a stream lives here and has had a producer.
func (b *Broker) IsConfigured(k Key) bool { return b.Has(k) && b.streams[k].config != nil }

// InitialState returns the state of the new replicated stream that a producer asks for.
func (b *Broker) InitialState(k Key, e *wire.Endpoint) ([]byte, error) {
	if err := b.admitProducer(k, e); err != nil {
		return nil, err
	}
	st := state{Tenant: k.Tenant, Name: k.Name, ID: newID(), Config: configOf(e)}
	return st.encode(), nil
}

// Load starts serving a replicated stream. Consumers that were waiting for its first producer keep their subscriptions.
func (b *Broker) Load(k Key, encoded []byte, log Log) error {
	var st state
	if err := json.Unmarshal(encoded, &st); err != nil {
		return fmt.Errorf("the state of stream %s: %w", k.Name, err)
	}
	if b.closed {
		return yr.E("open stream "+k.Name, yr.Communication, "the node is shutting down")
	}
	s := b.stream(k)
	s.restore(&st)
	s.shown, s.last = st.Last, st.Last
	s.replication = &replication{
		log: log, producers: map[uint64]*Producer{}, written: st.Written, freed: st.Freed, trimmable: st.Given,
	}
	for id, position := range st.Producers {
		s.awaitResume(&Producer{id: id, peer: detached(""), received: position, taken: position})
	}
	s.trimSoon()
	return nil
}

// AfterCommit calls done when the present state of a replicated stream is stored, and at once for any other stream.
func (b *Broker) AfterCommit(k Key, done func(error)) {
	if s := b.streams[k]; s != nil {
		s.afterCommit(done)
		return
	}
	done(nil)
}

func (s *Stream) afterCommit(done func(error)) {
	if s.replication == nil || s.gone {
		done(nil)
		return
	}
	s.replication.waiting = append(s.replication.waiting, done)
	s.noteNow()
}

// buffer gives a block its IDs and keeps it for the next commit.
//
// hot: once per block.
func (s *Stream) buffer(t *taken) {
	count := uint32(t.block.Len()) //nolint:gosec // it came as a u32
	s.last += uint64(count)
	s.setUsed(s.used + t.weight)
	s.count(yr.StreamFlow{In: elements(count, t.weight)})
	s.unsynced = append(s.unsynced, unsynced{t.from, t.weight, s.last, count, slices.Clone(t.block)})
	s.commit()
}

// commit begins a commit, unless one is running or nothing has changed.
func (s *Stream) commit() {
	r := s.replication
	hasBlocks := len(s.unsynced) > 0 && !r.backingOff
	if s.gone || r.committing || !r.dirty && !hasBlocks {
		return
	}
	st := s.state()
	st.Written, st.Freed, st.Producers = r.written, r.freed, make(map[uint64]uint64, len(r.producers))
	for id, p := range r.producers {
		st.Producers[id] = p.taken
	}
	var batch Batch
	if hasBlocks {
		batch = s.nextBatch(&st)
	}
	waiting := r.waiting
	r.committing, r.dirty, r.waiting = true, false, nil
	r.log.Commit(st.encode(), batch, func(err error) {
		switch {
		case s.gone:
		case err == nil:
			s.committed(batch, st.Given)
		case yr.CodeOf(err) == yr.DiskFull && hasBlocks:
			r.dirty, r.waiting, waiting = true, append(waiting, r.waiting...), nil
			s.backOff(err)
		default:
			s.b.Unload(s.key, err)
		}
		if err != nil {
			err = errUnloaded(s.key, err)
		}
		for _, done := range waiting {
			done(err)
		}
		r.committing = false
		s.commit()
	})
}

// nextBatch joins the oldest uncommitted blocks, and adds their effect to the state.
func (s *Stream) nextBatch(st *state) Batch {
	batch := Batch{First: s.shown + 1}
	var blocks [][]byte
	for size, i := 0, 0; i < len(s.unsynced) && size < batchBytes; i++ {
		u := &s.unsynced[i]
		blocks = append(blocks, u.block)
		size += len(u.block)
		batch.Last = u.last
		batch.Size += elements(u.count, u.weight).Bytes
		if _, open := st.Producers[u.from.id]; open {
			st.Producers[u.from.id] += u.weight
		}
	}
	batch.Blocks, batch.Offset = slices.Concat(blocks...), st.Written+batch.Size
	st.Last, st.Written = batch.Last, batch.Offset
	return batch
}

// committed shows a batch to the consumers, and confirms it to the producers.
func (s *Stream) committed(batch Batch, given uint64) {
	r := s.replication
	r.trimmable = given
	s.trimSoon()
	if batch.Blocks == nil {
		return
	}
	r.written, s.stuck = batch.Offset, nil
	s.updateIndex()
	s.setUsed(s.used - batch.Size - 4*(batch.Last-batch.First+1))
	for _, c := range s.consumers {
		c.offer(batch)
	}
	s.synced(batch.Last)
	for p := range s.producers {
		if p.told < p.taken { // the producer's node keeps its blocks until it is told
			p.tell(p.limit)
		}
	}
}

// backOff stops the producers while a disk is full. Acknowledgments are still committed, because they free space.
func (s *Stream) backOff(err error) {
	s.stuck, s.replication.backingOff = err, true
	s.updateIndex()
	s.refuse(err)
	s.b.after(retryFullDisk, func() {
		s.replication.backingOff = false
		s.commit()
	})
}

// trimSoon schedules the deletion of the batches that no subscription needs.
func (s *Stream) trimSoon() {
	r := s.replication
	if s.gone || r.trimming || r.trimmed == r.trimmable {
		return
	}
	r.trimming = true
	s.b.after(trimEvery, func() {
		upTo := r.trimmable
		r.log.Trim(upTo, func(offset uint64, err error) {
			r.trimming, r.freed = false, max(r.freed, offset)
			if err == nil {
				r.trimmed = upTo
			}
			s.trimSoon()
		})
	})
}

// Unload stops serving a replicated stream that another node may have taken over. Its endpoints look for the home again.
func (b *Broker) Unload(k Key, cause error) {
	s, err := b.streams[k], errUnloaded(k, cause)
	b.Lose(k, err)
	s.unsynced = nil
	s.replication.endWaiting(err)
}

func (r *replication) endWaiting(err error) {
	waiting := r.waiting
	r.waiting = nil
	for _, done := range waiting {
		done(err)
	}
}

func errUnloaded(k Key, cause error) error {
	return yr.E("stream "+k.Name, yr.StreamNotFound, "its home has stopped serving it (%s); try again", yr.Reason(cause))
}

// offer caches a batch if the consumer needs it next and its cache has room.
func (c *Consumer) offer(batch Batch) {
	next := c.sent + 1
	if n := len(c.cache); n > 0 {
		next = c.cache[n-1].Last + 1
	}
	if c.peer != nil && batch.First <= next && next <= batch.Last && c.cacheBytes < bufferBytes {
		c.cache = append(c.cache, batch)
		c.cacheBytes += len(batch.Blocks)
	}
}

// readLog fills the empty cache, and then answers the consumer's request.
func (c *Consumer) readLog() {
	if c.reading {
		return
	}
	s := c.s
	c.reading = true
	s.replication.log.Read(c.sent+1, func(batches []Batch, err error) {
		c.reading = false
		switch {
		case c.asked == nil || s.gone:
		case yr.CodeOf(err) == yr.StreamDamaged:
			c.interrupt(err)
		case err != nil:
			s.b.Unload(s.key, err)
		default:
			for _, batch := range batches {
				if batch.Last <= s.shown { // the response to a later commit may still be on its way
					c.offer(batch)
				}
			}
			c.answer()
		}
	})
}

// cachedRuns takes whole batches out of the cache, up to about most elements.
func (c *Consumer) cachedRuns(most uint64) (first uint64, runs []Run) {
	first = c.cache[0].First
	size := 0
	for _, batch := range c.cache {
		count := uint32(batch.Last - batch.First + 1) //nolint:gosec // bounded by the size of a batch
		runs = append(runs, Run{Range: wire.Range{Count: count}, Bytes: batch.Blocks, Size: batch.Size})
		size += len(batch.Blocks)
		if batch.Last-c.sent >= most || size >= batchBytes {
			break
		}
	}
	c.cache, c.cacheBytes = slices.Delete(c.cache, 0, len(runs)), c.cacheBytes-size
	return first, runs
}
