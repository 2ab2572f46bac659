package controller

import (
	"context"
	"errors"
	"iter"
	"slices"
	"strings"

	"yr/pkg/durable"
	"yr/pkg/retry"
)

var errDeposed = errors.New("another master owns the shard")

// store batches the event loop's writes into transactions that are fenced by the ownership term.
// Its methods return no errors. They block while the records are unavailable, and any failure stops the controller,
// after which nothing is written and no request is confirmed.
type store struct {
	ctx     context.Context
	stop    context.CancelCauseFunc
	records durable.Store
	fence   durable.Condition
	batch   batch
	written func(key string) // is told of each committed key that was not deleted

	// While writeLoop applies one transaction, the event loop fills the next batch.
	inFlight batch                // has no writes if writeLoop is idle
	toApply  chan []durable.Write // to writeLoop
	applied  chan struct{}        // from writeLoop; the receiver must call finish
}

// batch collects the writes of the next transaction.
type batch struct {
	writes     []durable.Write
	at         map[string]int // index into writes, by key
	bytes      int
	dirtyStats map[*queue]bool // queues whose statistics have changed
	after      []func()        // callbacks to run after the commit
}

func newStore(ctx context.Context, stop context.CancelCauseFunc, records durable.Store, fence durable.Condition) *store {
	return &store{
		ctx: ctx, stop: stop, records: records, fence: fence, batch: newBatch(), inFlight: newBatch(),
		toApply: make(chan []durable.Write, 1), applied: make(chan struct{}, 1), written: func(string) {},
	}
}

func newBatch() batch { return batch{at: map[string]int{}, dirtyStats: map[*queue]bool{}} }

func (s *store) write(w durable.Write) {
	b := &s.batch
	b.bytes += len(w.Key) + len(w.Value)
	if i, ok := b.at[w.Key]; ok {
		b.writes[i] = w
		return
	}
	b.at[w.Key], b.writes = len(b.writes), append(b.writes, w)
}

func (s *store) put(key string, value []byte) { s.write(durable.Write{Key: key, Value: value}) }
func (s *store) remove(key string)            { s.write(durable.Write{Key: key, Delete: true}) }
func (s *store) afterCommit(f func())         { s.batch.after = append(s.batch.after, f) }

// reserve commits the batch unless one more change of an invocation is sure to fit. Call it only at points where the pending writes leave
// the records consistent.
func (s *store) reserve() { s.reserveFor(1) }

func (s *store) reserveFor(invocations int) {
	if !s.hasRoom(invocations) {
		s.commit()
	}
}

// hasRoom reports whether changes of so many invocations are sure to fit into the batch.
func (s *store) hasRoom(invocations int) bool {
	const writesEach, spare = 4, 16
	b := &s.batch
	return len(b.writes)+len(b.dirtyStats)+writesEach*invocations+spare <= durable.MaxTxn && b.bytes <= durable.MaxTxnBytes/4
}

// commit returns when all writes so far are on disk.
func (s *store) commit() {
	s.awaitInFlight()
	if writes := s.seal(); len(writes) > 0 {
		s.apply(writes)
	}
	s.finish()
}

// beginCommit hands the batch to writeLoop, unless a transaction is in flight.
func (s *store) beginCommit() {
	if len(s.inFlight.writes) > 0 {
		return
	}
	if writes := s.seal(); len(writes) > 0 && s.ctx.Err() == nil {
		s.toApply <- writes
	} else {
		s.finish()
	}
}

func (s *store) awaitInFlight() {
	if len(s.inFlight.writes) > 0 {
		<-s.applied
		s.finish()
	}
}

// seal makes the batch the transaction in flight, and returns a copy of its writes.
func (s *store) seal() []durable.Write {
	for q := range s.batch.dirtyStats {
		s.put(statsPrefix+q.function.Queue.Prefix(), encode(q.stats))
	}
	s.batch, s.inFlight = s.inFlight, s.batch
	return slices.Clone(s.inFlight.writes)
}

// writeLoop applies transactions until toApply is closed.
func (s *store) writeLoop() {
	for writes := range s.toApply {
		s.apply(writes)
		s.applied <- struct{}{}
	}
}

func (s *store) apply(writes []durable.Write) {
	if s.ctx.Err() != nil {
		return
	}
	// The storage engine seeks each key, which is faster in sorted order.
	slices.SortFunc(writes, func(x, y durable.Write) int { return strings.Compare(x.Key, y.Key) })
	txn := durable.Txn{If: []durable.Condition{s.fence}, Do: writes}
	result, err := s.records.Apply(s.ctx, txn)
	for durable.IsRefusal(err) && retry.Sleep(s.ctx, idleTick) { // a large result does not fit into the reserve
		result, err = s.records.Apply(s.ctx, txn)
	}
	if s.check(err) && !result.OK {
		s.stop(errDeposed)
	}
}

// finish ends the transaction in flight, and runs its callbacks if it was committed.
func (s *store) finish() {
	b := &s.inFlight
	for i := range b.writes {
		if !b.writes[i].Delete {
			s.written(b.writes[i].Key)
		}
	}
	after := b.after
	b.writes, b.bytes, b.after = nil, 0, nil
	clear(b.at)
	clear(b.dirtyStats)
	if s.ctx.Err() == nil {
		for _, f := range after {
			f()
		}
	}
}

// uncommitted returns the latest write of a key that may not be in the records yet.
func (s *store) uncommitted(key string) (durable.Write, bool) {
	for _, b := range []*batch{&s.batch, &s.inFlight} {
		if i, ok := b.at[key]; ok {
			return b.writes[i], true
		}
	}
	return durable.Write{}, false
}

// check stops the controller on an error, and reports whether err is nil.
func (s *store) check(err error) bool {
	if err != nil {
		s.stop(err)
	}
	return err == nil
}

// get reads a record, taking uncommitted writes into account.
func (s *store) get(key string, into any) bool {
	if w, ok := s.uncommitted(key); ok {
		return !w.Delete && s.check(decode(durable.Record{Key: key, Value: w.Value}, into))
	}
	found, err := read(s.ctx, s.records, key, into)
	return s.check(err) && found
}

// exists is like get, but does not decode the value.
func (s *store) exists(key string) bool {
	if w, ok := s.uncommitted(key); ok {
		return !w.Delete
	}
	_, found, err := s.records.Get(s.ctx, key)
	return s.check(err) && found
}

// page commits the batch, and then reads one page of the records under a prefix.
func (s *store) page(prefix, from string, limit int) durable.Page {
	return s.between(max(prefix, from), durable.PrefixEnd(prefix), limit)
}

// between is like page for the keys with from <= key < to.
func (s *store) between(from, to string, limit int) durable.Page {
	s.commit()
	if from >= to {
		return durable.Page{}
	}
	page, err := s.records.Range(s.ctx, from, to, limit)
	s.check(err)
	return page
}

// nextPage returns the key at which the page after a given one starts, or "" if there is none.
func nextPage(page durable.Page) string {
	if !page.More {
		return ""
	}
	return page.Records[len(page.Records)-1].Key + "\x00"
}

// committed is like all, but saves the commit, and so misses the writes in the batch.
func (s *store) committed(prefix string) iter.Seq[durable.Record] {
	return func(yield func(durable.Record) bool) {
		for r, err := range durable.All(s.ctx, s.records, prefix) {
			if !s.check(err) || !yield(r) {
				return
			}
		}
	}
}

func (s *store) all(prefix string) iter.Seq[durable.Record] {
	return func(yield func(durable.Record) bool) {
		for from, more := "", true; more; {
			page := s.page(prefix, from, 0)
			for _, r := range page.Records {
				from = r.Key + "\x00"
				if !yield(r) {
					return
				}
			}
			more = page.More
		}
	}
}

func (s *store) removeAll(prefix string) {
	for r := range s.all(prefix) {
		s.reserve()
		s.remove(r.Key)
	}
}

// removePage removes the first records under a prefix, and reports whether there are more.
func (s *store) removePage(prefix string) bool {
	page := s.page(prefix, "", 0)
	for _, r := range page.Records {
		s.reserve()
		s.remove(r.Key)
	}
	return page.More
}

// replace swaps one index key for another. An empty key means no entry.
func (s *store) replace(old, key string) {
	if old != key && old != "" {
		s.remove(old)
	}
	if old != key && key != "" {
		s.put(key, nil)
	}
}

// hasCommitted reports whether committed would yield anything.
func (s *store) hasCommitted(prefix string) bool {
	page, err := s.records.Range(s.ctx, prefix, durable.PrefixEnd(prefix), 1)
	return s.check(err) && len(page.Records) > 0
}

// allocateNumbers takes count numbers from the counter that all shards share, and returns the first.
func (s *store) allocateNumbers(count int) uint32 {
	for {
		var last uint32
		r, found, err := s.records.Get(s.ctx, counterKey)
		if !s.check(err) || found && !s.check(decode(r, &last)) {
			return 0
		}
		if !s.check(checkNumbersLeft(last, count)) {
			return 0
		}
		_, taken, err := durable.CompareAndSet(s.ctx, s.records, counterKey, r.Revision, encode(last+uint32(count))) //nolint:gosec // a version is small
		if !s.check(err) || taken {
			return last + 1
		}
	}
}
