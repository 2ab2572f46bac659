package sim

// How a simulated worker uses shared memory. Each large result gets a slab of its own, most of which stays untouched.
// A few results therefore fill a store without costing the test much time. A result for a program on the same node gets
// the smallest slab.

import (
	"bytes"
	"os"
	"slices"
	"strings"
	"time"

	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
	"yr/store"
)

const (
	resultSlabSize = 4 << 20
	leaseTimeout   = 5 * time.Second
)

// open returns a segment of shared memory. It waits for the next daemon if there is none.
func (w *worker) open(place yr.Place, writable bool) (*os.File, error) {
	for deadline := time.Now().Add(resumeTimeout); ; {
		w.mu.Lock()
		request := &wirepb.MapRequest{
			ResumeToken: w.welcome.GetResumeToken(), Segment: place.Segment, Generation: place.Generation, Writable: writable,
		}
		w.mu.Unlock()
		fd, err := (&program{process: w.process, node: w.node}).Map(w.ctx, request)
		if err == nil {
			return os.NewFile(uintptr(fd), "segment"), nil
		}
		if time.Now().After(deadline) || !sleep(w.ctx, 50*time.Millisecond) {
			return nil, err
		}
	}
}

// read returns the bytes of an argument. It takes its time, as user code with a view does.
func (w *worker) read(v *wire.Value) ([]byte, error) {
	if v.Kind == wire.Failed { // its node could not fetch the bytes
		return nil, yr.E("argument", v.Code, "%s", v.Data)
	}
	if v.Kind != wire.Placed {
		return v.Data, nil
	}
	f, err := w.open(v.Place, false)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	w.work()
	data := make([]byte, v.Place.Length)
	_, err = f.ReadAt(data, int64(v.Place.Offset)) //nolint:gosec // small
	return data, err
}

// write returns the value for a serialized result of a call.
func (w *worker) write(call yr.ID, data []byte) (wire.Value, error) {
	if len(data) <= 64<<10 {
		return wire.Value{Kind: wire.Inline, Data: data}, nil
	}
	slab, err := w.lease(w.slabSize(call))
	if err != nil {
		return wire.Value{}, err
	}
	place := yr.Place{Segment: slab.GetSegment(), Generation: slab.GetGeneration(), Length: uint64(len(data))}
	f, err := w.open(place, true)
	if err != nil {
		return wire.Value{}, err
	}
	defer f.Close()
	_, err = f.WriteAt(data, 0)
	return wire.Value{Kind: wire.Placed, Place: place}, err
}

func (w *worker) slabSize(call yr.ID) uint64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	if callerIsLocal := strings.HasPrefix(w.welcome.GetPrefix(), call.Tag().String()); callerIsLocal {
		return store.MinSlab
	}
	return resultSlabSize
}

func (w *worker) lease(size uint64) (*wirepb.Lease, error) {
	deadline := time.Now().Add(leaseTimeout)
	for isLast := false; !isLast; sleep(w.ctx, 20*time.Millisecond) {
		if err := w.awaitRunning(); err != nil {
			return nil, err
		}
		isLast = time.Now().After(deadline) // One attempt follows a pause of the machine.
		w.mu.Lock()
		w.send(wire.AppendMessage(nil, wire.Lease, 1, &wirepb.LeaseRequest{Size: size, Wish: size}))
		w.mu.Unlock()
		select {
		case slab := <-w.leased:
			if slab.GetStatus().GetCode() == 0 {
				return slab, nil
			}
		case <-time.After(leaseTimeout): // the daemon has crashed
		case <-w.ctx.Done():
			return nil, w.ctx.Err()
		}
	}
	return nil, yr.E("lease", yr.StoreFull, "no slab within %v", leaseTimeout)
}

func (w *worker) handleLeased(body []byte) {
	slab := &wirepb.Lease{}
	check(wire.DecodeMessage(wire.Leased, body, slab))
	if slab.GetStatus().GetCode() == 0 {
		w.slabs = append(w.slabs, slab)
	}
	w.leased <- slab
}

// handleFreed returns the slabs of results that are gone. Those results are not sent again.
func (w *worker) handleFreed(body []byte) {
	places, err := wire.DecodeFreed(body)
	check(err)
	for _, p := range places {
		w.slabs = slices.DeleteFunc(w.slabs, func(slab *wirepb.Lease) bool { return slab.GetSegment() == p.Segment })
		w.results = slices.DeleteFunc(w.results, func(frame []byte) bool { return bytes.Contains(frame, wire.AppendPlace(nil, p)) })
		w.send(wire.AppendReturn(nil, p.Segment, p.Generation))
	}
}
