package sim

// How a simulated worker reads arguments from shared memory, and writes results to it. The Go SDK's session decides the
// sizes of leases, waits for room, answers RECLAIM and returns slabs.

import (
	"context"
	"errors"
	"slices"
	"time"

	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
	"yr/sdk/go/session"
)

// workersNode is a worker's way to its daemon.
type workersNode struct{ *program }

// Map waits for a daemon, as a request on the parent's socket does.
func (n workersNode) Map(ctx context.Context, m *wirepb.MapRequest) (int, error) {
	for !n.node.current().run.open.Load() {
		if !sleep(ctx, 20*time.Millisecond) {
			break
		}
	}
	return n.program.Map(ctx, m)
}

// read returns the bytes of an argument. It takes its time, as user code with a view does.
func (w *worker) read(v *wire.Value) ([]byte, error) {
	if v.Kind == wire.Failed { // its node could not fetch the bytes
		return nil, yr.E("argument", v.Code, "%s", v.Data)
	}
	if v.Kind != wire.Placed {
		return v.Data, nil
	}
	segment, err := w.session.Look(w.ctx, v.Place)
	for errors.Is(err, session.ErrBroken) {
		segment, err = w.session.Look(w.ctx, v.Place)
	}
	if err != nil {
		return nil, err
	}
	defer segment.Release()
	w.work()
	return slices.Clone(segment.At(v.Place)), nil
}

// result is a value that has not been sent yet.
type result struct {
	wire.Value
	room *session.Room // nil for an inline value
}

func (r result) published() {
	if r.room != nil {
		r.room.Published()
	}
}

// write returns the value for a serialized result or item.
func (w *worker) write(data []byte) (result, error) {
	if len(data) <= wire.MaxInlineResult {
		return result{Value: wire.Value{Kind: wire.Inline, Data: data}}, nil
	}
	room, err := w.session.Alloc(w.ctx, uint64(len(data)))
	if err != nil {
		return result{}, err
	}
	check(room.Fill(data))
	return result{wire.Value{Kind: wire.Placed, Place: room.Place()}, &room}, nil
}

// freed forgets a result whose place may be reused, so that it is not sent again.
func (w *worker) freed(place yr.Place) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.results = slices.DeleteFunc(w.results, func(r keptResult) bool {
		place.Length = r.place.Length // the session reports none
		return r.place.Length > 0 && r.place == place
	})
}
