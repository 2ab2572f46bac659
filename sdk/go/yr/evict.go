package yr

// Objects that the node moves to disk. The node asks first. This program agrees unless it is reading the object, and then
// asks for the object's new place before the next read.

import (
	"context"
	"slices"

	"yr/pkg/wire"
	core "yr/pkg/yr"
	"yr/sdk/go/session"
)

// location is where an object in shared memory is now. It is guarded by objects.mu.
type location struct {
	readers int        // reads and views
	evicted bool       // the place in the object's value is outdated
	place   core.Place // of an evicted object; zero while it is unknown
	request *placeRequest
}

// placeRequest is a GET for an evicted object. Its other fields are set when done is closed.
type placeRequest struct {
	done  chan struct{}
	value wire.Value
	err   error
}

// present returns the value of a ready object with its present place, if that is known; mu is held.
func (o *object) present() (v wire.Value, known bool) {
	v = o.value
	if o.evicted {
		v.Place = o.place
	}
	return v, !o.evicted || o.place.Length > 0
}

// evict handles EVICT. An unknown object stays, because it may be the value of a key that this session has a view of.
func (os *objects) evict(h wire.Header, body []byte) {
	ids, err := wire.DecodeIDs(body)
	if err != nil {
		return
	}
	var agreed []core.ID
	os.mu.Lock()
	for _, id := range ids.List() {
		if o := os.held[id]; o != nil && o.readers == 0 && (isClosed(o.ready) || !o.asked) {
			o.evicted, o.place = o.value.Kind == wire.Placed, core.Place{}
			agreed = append(agreed, id)
		}
	}
	os.mu.Unlock()
	os.c.session.Send(0, func(dst []byte) []byte { return wire.AppendIDs(dst, wire.Evicted, h.Corr, agreed) })
}

// pin keeps an object in memory until unpin, also if it fails, and returns the object's value.
func (os *objects) pin(ctx context.Context, o *object) (wire.Value, error) {
	os.mu.Lock()
	o.readers++
	v, known := o.present()
	if err := os.current(o); known || err != nil {
		os.mu.Unlock()
		return v, err
	}
	if os.held[o.id] != o {
		os.mu.Unlock()
		return v, core.E("get", core.ObjectNotFound, "the reference was released")
	}
	isFirst := o.request == nil
	if isFirst {
		o.request = &placeRequest{done: make(chan struct{})}
	}
	request := o.request
	os.mu.Unlock()
	if isFirst { // if the connection is broken, sayAgain asks
		os.c.session.Send(0, func(dst []byte) []byte { return wire.AppendIDs(dst, wire.Get, 0, []core.ID{o.id}) })
	}
	select {
	case <-request.done:
		return request.value, request.err
	case <-ctx.Done():
		return v, session.Ended(ctx)
	}
}

func (os *objects) unpin(o *object) {
	os.mu.Lock()
	o.readers--
	os.mu.Unlock()
}

// located ends the request for an object's place, if there is one; mu is held.
func (o *object) located(v *wire.Value, err error) {
	request := o.request
	if request == nil {
		return
	}
	request.value = *v
	request.value.Data, request.value.Contains = slices.Clone(v.Data), nil
	request.err = (&object{name: "get", value: request.value, err: err}).failure(nil)
	o.place, o.request = v.Place, nil
	close(request.done)
}
