package secondlevel

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"yr/pkg/durable"
	"yr/pkg/yr"
)

// A call to the masters costs as much as many writes. So what is to be changed while
// others are on their way gathers, and goes as one transaction.

const (
	batches    = 3         // on their way at a time
	batchMost  = 256       // changes of one: four operations each, of durable.MaxTxn
	batchBytes = 768 << 10 // of one with several changes, of durable.MaxTxnBytes
	// manyChanges justify a further transaction beside a running one. Fewer small ones are sent when that has ended.
	manyChanges = 16
)

// change replaces the records of one key.
type change struct {
	ctx  context.Context //nolint:containedctx // of who waits: a change that nobody waits for is not begun
	key  Key
	path string
	size uint64 // about
	was  seen
	// guards must hold, or the change fails with errAbandoned.
	guards []durable.Condition
	// next says by what, given the latest version: the record of the head, and that of
	// the value if it is apart. None means that nothing is to be done.
	next func(latest uint64) []durable.Write
	head durable.Write // of the last try
	done chan error
}

// batcher is guarded by mu, but for running.
type batcher struct {
	mu      sync.Mutex
	waiting []*change
	senders int
	running sync.WaitGroup
}

// change returns when the records are durable.
func (r *records) change(ctx context.Context, k Key, size uint64, next func(latest uint64) []durable.Write, guards ...durable.Condition) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	path := k.path()
	c := &change{ctx: ctx, key: k, path: path, size: size + uint64(3*len(path)) + 128, was: r.recall(path), next: next, guards: guards, done: make(chan error, 1)}
	b := &r.batcher
	b.mu.Lock()
	b.waiting = append(b.waiting, c)
	isWorthSending := b.senders == 0 || len(b.waiting) >= manyChanges || size > withHead
	if isWorthSending && b.senders < batches {
		b.senders++
		b.running.Go(r.send)
	}
	b.mu.Unlock()
	select {
	case err := <-c.done:
		return err
	case <-ctx.Done():
		return fmt.Errorf("it may have been done or not: %w", ctx.Err())
	}
}

func (r *records) send() {
	for {
		batch := r.batcher.take()
		if len(batch) == 0 {
			return
		}
		ctx, stop := context.WithTimeout(r.life, sweeping)
		r.apply(ctx, batch)
		stop()
	}
}

// take returns what fits into one transaction, where a key stands once; nothing ends
// the sender.
func (b *batcher) take() (batch []*change) {
	b.mu.Lock()
	defer b.mu.Unlock()
	size, keys := uint64(0), map[string]bool{}
	var later []*change
	for _, c := range b.waiting {
		if c.ctx.Err() != nil {
			continue // nobody waits
		}
		switch {
		case keys[c.path], len(batch) == batchMost, len(batch) > 0 && size+c.size > batchBytes:
			later = append(later, c)
		default:
			batch, size = append(batch, c), size+c.size
		}
		keys[c.path] = true // changes of a key stay in order
	}
	b.waiting = later
	if len(batch) == 0 {
		b.senders--
	}
	return batch
}

// apply makes changes until all are made. It takes a second try if another node has
// changed one of the keys.
func (r *records) apply(ctx context.Context, batch []*change) {
	for {
		txn := durable.Txn{UseReserve: r.useReserve.Load()}
		var sent []*change
		for _, c := range batch {
			writes := c.next(c.was.version)
			if len(writes) == 0 {
				c.done <- nil
				continue
			}
			writes[0].Key = headsPrefix + c.path
			switch {
			case len(writes) > 1:
				writes[1].Key = valuesPrefix + c.path
			case c.was.apart():
				writes = append(writes, durable.Write{Key: valuesPrefix + c.path, Delete: true})
			}
			c.head = writes[0]
			txn.If = append(txn.If, durable.Condition{Key: headsPrefix + c.path, Revision: c.was.revision})
			txn.If = append(txn.If, c.guards...)
			txn.Do = append(txn.Do, writes...)
			sent = append(sent, c)
		}
		if len(sent) == 0 {
			return
		}
		result, err := r.store.Apply(ctx, txn)
		switch {
		case (yr.CodeOf(err) == yr.ParamInvalid || durable.IsRefusal(err)) && len(sent) > 1: // it may not concern them all
			for _, c := range sent {
				r.apply(ctx, []*change{c})
			}
			return
		case err != nil:
			for _, c := range sent {
				c.done <- err
			}
			return
		case result.OK:
			for _, c := range sent {
				r.changed(c, result.Revision)
			}
			return
		}
		batch = reconsider(sent, result.Current)
	}
}

// reconsider tells the changes of a refused transaction what it saw, and returns those that can be tried again.
func reconsider(sent []*change, current []durable.Record) (again []*change) {
	for _, c := range sent {
		c.was = seenNow(c.was.hash, &current[0])
		guarded := current[1 : 1+len(c.guards)]
		current = current[1+len(c.guards):]
		if slices.EqualFunc(c.guards, guarded, func(g durable.Condition, r durable.Record) bool { return g.Revision == r.Revision }) {
			again = append(again, c)
		} else {
			c.done <- errAbandoned
		}
	}
	return again
}

func (r *records) changed(c *change, revision durable.Revision) {
	is := c.was.after(&c.head, revision)
	r.remember(is)
	if c.was.upload != "" {
		r.dropUpload(c.was.upload)
	} else if c.was.size > RecordsMost && is.size <= RecordsMost {
		r.dropLarge(context.Background(), c.key, c.was.version)
	}
	c.done <- nil
}

// seenNow is what a transaction saw that was refused.
func seenNow(hash uint64, current *durable.Record) seen {
	s := seen{hash: hash, revision: current.Revision}
	if h, err := parse(current.Value); err == nil {
		s.version, s.size = h.Version, h.Size
		if h.Size > RecordsMost {
			s.upload = string(current.Value[h.length():])
		}
	} else if current.Revision != 0 {
		s.size = withHead + 1 // perhaps; it is damaged, and may go
	}
	return s
}
