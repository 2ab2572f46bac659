package actors

import (
	"sync"

	"yr/pkg/durable"
)

// Writes for different actors share a transaction, because a request to the masters costs more than the writes in it.

const (
	maxBatches  = 2   // in flight at once
	maxBatch    = 100 // swaps in one batch
	smallWrites = durable.MaxTxn/maxBatch - 1
	smallBytes  = durable.MaxTxnBytes/maxBatch - durable.MaxKey
)

// batches queues swaps while other batches are in flight. Otherwise a swap is sent immediately.
type batches struct {
	mu      sync.Mutex
	waiting []*headSwap
	sending int
}

// headSwap is a compare-and-swap of an actor's head. The first write is the head, and the others touch only that actor's keys.
type headSwap struct {
	at     durable.Revision
	writes []durable.Write
	wake   chan []*headSwap // receives a batch to send, or nil once result and err are set
	result durable.Result
	err    error
}

// hot: once per activation and snapshot.
func (s *store) swapBatched(at durable.Revision, writes []durable.Write) (durable.Result, error) {
	size := 0
	for _, w := range writes {
		size += len(w.Key) + len(w.Value)
	}
	if len(writes) > smallWrites || size > smallBytes {
		return s.swap(at, writes...)
	}
	own := &headSwap{at: at, writes: writes, wake: make(chan []*headSwap, 1)}
	s.batches.add(own)
	for batch := <-own.wake; batch != nil; batch = <-own.wake {
		s.batches.sent(s.send(batch))
	}
	return own.result, own.err
}

func (b *batches) add(swap *headSwap) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.waiting = append(b.waiting, swap)
	b.next()
}

// sent ends a batch. After an error it also fails the waiting swaps, so that their timeouts do not add up.
func (b *batches) sent(err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.sending--
	if err != nil {
		completeSwaps(b.waiting, durable.Result{}, err)
		b.waiting = nil
	}
	b.next()
}

// next wakes the first waiting swap to send a batch. A batch has at most one swap per actor.
func (b *batches) next() {
	if len(b.waiting) == 0 || b.sending == maxBatches {
		return
	}
	heads, n := make(map[string]bool, min(len(b.waiting), maxBatch)), 0
	for ; n < min(len(b.waiting), maxBatch) && !heads[b.waiting[n].writes[0].Key]; n++ {
		heads[b.waiting[n].writes[0].Key] = true
	}
	batch := b.waiting[:n:n]
	b.waiting = b.waiting[n:]
	b.sending++
	batch[0].wake <- batch
}

// send completes every swap of a batch. A swap whose head has changed fails without affecting the others.
func (s *store) send(batch []*headSwap) error {
	for len(batch) > 0 {
		t := durable.Txn{If: make([]durable.Condition, 0, len(batch)), Do: make([]durable.Write, 0, 3*len(batch))}
		for _, swap := range batch {
			t.If, t.Do = append(t.If, durable.Condition{Key: swap.writes[0].Key, Revision: swap.at}), append(t.Do, swap.writes...)
		}
		result, err := s.apply(t)
		if durable.IsRefusal(err) {
			return s.sendSeparately(batch, err)
		}
		if err != nil || result.OK || len(batch) == 1 {
			completeSwaps(batch, result, err)
			return err
		}
		var changed, rest []*headSwap
		for i, swap := range batch {
			if i < len(result.Current) && result.Current[i].Revision != swap.at {
				changed = append(changed, swap)
			} else {
				rest = append(rest, swap)
			}
		}
		completeSwaps(changed, durable.Result{}, nil)
		if len(changed) == 0 { // the response does not say which condition failed
			_ = s.send(rest[:1])
			rest = rest[1:]
		}
		batch = rest
	}
	return nil
}

// sendSeparately completes a batch that was refused for lack of space. Deletions and other tenants' swaps may still pass.
func (s *store) sendSeparately(batch []*headSwap, refusal error) error {
	if len(batch) == 1 {
		completeSwaps(batch, durable.Result{}, refusal)
		return nil
	}
	for i := range batch {
		if err := s.send(batch[i : i+1]); err != nil {
			completeSwaps(batch[i+1:], durable.Result{}, err)
			return err
		}
	}
	return nil
}

func completeSwaps(swaps []*headSwap, result durable.Result, err error) {
	for _, swap := range swaps {
		swap.result, swap.err = result, err
		swap.wake <- nil
	}
}
