package yr

import (
	"context"
	"io"
	"iter"
	"runtime"

	"yr/pkg/portable"
	"yr/pkg/wire"
	core "yr/pkg/yr"
)

// A generator may run this far ahead of its consumer, as in every SDK.
const (
	window      = 64
	windowBytes = 16 << 20
)

// Items are the values that a generator yields. Each item is a separate object, and arrives while the function still runs. The function
// blocks when 64 items or 16 MiB are unconsumed.
type Items struct {
	c       *Client
	o       *object // the call
	cleanup runtime.Cleanup
}

// ItemOptions are the options of one call of a generator.
type ItemOptions struct {
	// Retry lets the retries of a function, or the restarts of an instance, also apply after the first item, and to items that are
	// lost with a node. The caller gets each item once. Every run must yield the same items.
	Retry bool
	// MaxAhead is the number of unconsumed items at which the generator blocks, whatever their size; 0: the default.
	MaxAhead uint32
}

// Items calls a generator; [Each] iterates over its items. See [Function.Call].
func (f *Function) Items(ctx context.Context, args ...any) *Items {
	return f.ItemsWith(ctx, ItemOptions{}, args...)
}

// ItemsWith is like [Function.Items], with options.
func (f *Function) ItemsWith(ctx context.Context, options ItemOptions, args ...any) *Items {
	t, err := f.target()
	if err != nil {
		return newItems(f.c, failed(f.name, err))
	}
	return newItems(f.c, f.c.start(ctx, t, "", args, &itemQueue{options: options}))
}

// Items calls a method that is a generator. See [Instance.Call].
func (i *Instance) Items(ctx context.Context, method string, args ...any) *Items {
	return i.ItemsWith(ctx, ItemOptions{}, method, args...)
}

// ItemsWith is like [Instance.Items], with options.
func (i *Instance) ItemsWith(ctx context.Context, options ItemOptions, method string, args ...any) *Items {
	defer runtime.KeepAlive(i)
	return newItems(i.c, i.c.start(ctx, i.target(method), method, args, &itemQueue{options: options}))
}

func newItems(c *Client, o *object) *Items {
	if o.items == nil {
		o.items = new(itemQueue) // the call failed before it was sent
	}
	it := &Items{c: c, o: o}
	it.cleanup = runtime.AddCleanup(it, c.objects.abandon, o)
	return it
}

// Each iterates over the values of a generator as they arrive, decoded as T. An error, including the generator's own, ends the sequence.
// Leaving the loop closes the generator.
func Each[T any](ctx context.Context, items *Items) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		defer items.Close()
		for {
			var v T
			ref, err := items.Next(ctx)
			if err == io.EOF { //nolint:errorlint // Next returns it as it is
				return
			}
			if err == nil {
				err = ref.read(ctx, &v)
				ref.Release()
			}
			if !yield(v, err) || err != nil {
				return
			}
		}
	}
}

// Next waits for the next item. After the last item it returns io.EOF, or the generator's error.
func (it *Items) Next(ctx context.Context) (*Ref, error) {
	defer runtime.KeepAlive(it)
	os := it.c.objects
	for {
		os.mu.Lock()
		over := isClosed(it.o.ready) // read before the queue, because all items arrive before the result
		o, acked := os.take(it.o)
		hasGap := it.o.items.hasGap
		var more chan struct{}
		if o == nil && !over {
			more = it.o.items.awaited()
		}
		os.mu.Unlock()
		switch {
		case o != nil:
			if acked > 0 {
				it.c.session.Send(0, func(dst []byte) []byte { return wire.AppendTaken(dst, it.o.id, acked) })
			}
			return newRef(it.c, o), nil
		case hasGap:
			it.Close()
			return nil, core.E(it.o.name, core.Communication, itemsLost)
		case over:
			if err := it.o.failure(it.c.session); err != nil {
				return nil, err
			}
			return nil, io.EOF
		}
		if err := it.c.awaitEither(ctx, more, it.o.ready); err != nil {
			return nil, err
		}
	}
}

// Close ends the generator at its next yield, if it still runs. It may be called again.
func (it *Items) Close() {
	it.cleanup.Stop()
	it.c.objects.abandon(it.o)
}

// itemQueue holds the items received from a generator. objects.mu guards it.
type itemQueue struct {
	options  ItemOptions
	queue    []*object // not taken yet, each with a reference of this program
	received uint64
	taken    uint64
	acked    uint64        // how many consumed items were acknowledged to the producer
	bytes    int           // size of the consumed items that are not acknowledged yet
	more     chan struct{} // closed and removed when an item comes; nil: nobody waits
	closed   bool
	hasGap   bool // the item after those in the queue will never come
}

// itemsLost says why a generator has a gap. A worker repeats only those items for a restarted daemon that it still has.
const itemsLost = "items of the generator were lost with a node's daemon; call it again"

// noteResult compares the received items with their number in the call's result.
func (g *itemQueue) noteResult(v *wire.Value) {
	var count uint64
	if v.Kind == wire.Inline && portable.DecodeSerialized(v.Data, &count, nil) == nil && count > g.received && !g.closed {
		g.hasGap = true
	}
}

func (g *itemQueue) awaited() chan struct{} {
	if g.more == nil {
		g.more = make(chan struct{})
	}
	return g.more
}

// take removes the next item of a call. If acked is not 0, the caller must send it to the producer. mu is held.
func (os *objects) take(call *object) (o *object, acked uint64) {
	g := call.items
	if len(g.queue) == 0 {
		return nil, 0
	}
	o, g.queue[0] = g.queue[0], nil
	g.queue = g.queue[1:]
	g.taken++
	g.bytes += len(o.value.Data) + int(o.value.Place.Length) //nolint:gosec // far below 2^63
	if call.call != nil && (g.options.MaxAhead > 0 || g.taken-g.acked >= window/2 || g.bytes >= windowBytes/2) {
		g.acked, g.bytes = g.taken, 0
		return o, g.taken
	}
	return o, 0
}

// item handles a received item of a call.
//
// hot: once per item.
func (os *objects) item(body []byte) {
	var v wire.Value
	id, index, err := wire.DecodeItem(body, &v)
	if err != nil {
		return
	}
	os.mu.Lock()
	defer os.mu.Unlock()
	call := os.held[id]
	if call == nil || call.items == nil {
		os.dropped = append(os.dropped, id.Return(int(index)+1)) //nolint:gosec // below MaxItems
		return
	}
	g := call.items
	if index < g.received {
		return // a duplicate from a restarted daemon
	}
	g.hasGap = g.hasGap || index > g.received
	g.received = index + 1
	o := &object{id: id.Return(int(index) + 1), name: call.name, epoch: os.epoch, ready: make(chan struct{}), refs: 1} //nolint:gosec // as above
	os.held[o.id] = o
	if g.more != nil {
		close(g.more)
		g.more = nil
	}
	switch {
	case v.Kind == wire.Failed, g.closed, g.hasGap: // after a failed item, the call's result says why
		os.unref(o)
		return
	case v.Kind != wire.Away:
		o.asked = true
		os.settle(o, &v)
	}
	g.queue = append(g.queue, o)
}

// abandon releases a generator and its unconsumed items.
func (os *objects) abandon(call *object) {
	os.mu.Lock()
	defer os.mu.Unlock()
	g := call.items
	if g.closed {
		return
	}
	g.closed = true
	for _, o := range g.queue {
		os.unref(o)
	}
	g.queue = nil
	os.unref(call)
}

// idRanges allocates the ID numbers of generator calls. The number of items is not known in advance, so each call reserves a range for the
// maximum, and a later call reuses the rest of that range.
type idRanges struct {
	next     uint64   // the next unused range
	released []uint64 // the first free number of each released range
}

const (
	firstRange = 3 << 42 // the last quarter of all numbers
	rangeSize  = 1 << 27 // there are more ranges than unfinished calls
	// rangeGap numbers are skipped after a call whose items may still be in flight.
	rangeGap = 1 << 16
)

// acquire returns the number of a call. The numbers after it are reserved for the call's items.
func (r *idRanges) acquire() uint64 {
	if n := len(r.released); n > 0 {
		first := r.released[n-1]
		r.released = r.released[:n-1]
		return first
	}
	r.next++
	return firstRange + (r.next-1)*rangeSize
}

// release releases the numbers that a call has not used.
func (r *idRanges) release(call core.ID, g *itemQueue) {
	end := (call.Seq()/rangeSize + 1) * rangeSize
	first := call.Seq() + g.received + 1
	if g.closed || g.hasGap {
		first += rangeGap
	}
	if first+wire.MaxItems < end {
		r.released = append(r.released, first)
	}
}
