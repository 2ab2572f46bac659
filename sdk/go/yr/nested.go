package yr

// The lifetime of references that lie inside values.

import (
	"context"
	"errors"
	"runtime"
	"time"

	"yr/pkg/wire"
	core "yr/pkg/yr"
	"yr/sdk/go/session"
)

// contained lists the objects inside a serialized value.
func (p *pack) contained(os *objects) (ids wire.IDs, _ error) {
	if len(p.refs) > wire.MaxRefs {
		return nil, core.E("value", core.ParamInvalid, "a value holds at most %d references", wire.MaxRefs)
	}
	for _, r := range p.refs {
		if err := os.known(r.o); err != nil {
			return nil, err
		}
		ids = append(ids, r.o.id[:]...)
	}
	return ids, nil
}

// keepUntilRead holds the objects inside a value that was just sent, until the daemon has read its frame. If the daemon
// crashes before that, only this process can tell the next daemon their values.
func (os *objects) keepUntilRead(refs []*Ref) {
	if len(refs) == 0 {
		return
	}
	os.mu.Lock()
	defer os.mu.Unlock()
	if len(os.unread) == 0 {
		go os.releaseWhenRead()
	}
	for _, r := range refs {
		os.unread = append(os.unread, os.ref(r.o))
	}
	runtime.KeepAlive(refs)
}

// releaseWhenRead runs until unread is empty, which it is at the latest when the session is closed.
func (os *objects) releaseWhenRead() {
	os.mu.Lock()
	defer os.mu.Unlock()
	for len(os.unread) > 0 {
		sent := len(os.unread)
		os.mu.Unlock()
		err := os.c.session.Sync(context.Background())
		os.mu.Lock()
		if err == nil || errors.Is(err, session.ErrClosed) {
			for _, o := range os.unread[:sent] {
				os.unref(o)
			}
			clear(os.unread[:sent])
			os.unread = os.unread[sent:]
		}
	}
}

// collectGarbage frees the references that a worker's functions have received or returned. Go would collect them only
// after two minutes in a worker that allocates little. The collections take at most a hundredth of the time.
func (os *objects) collectGarbage() {
	for pause := time.Second; ; time.Sleep(pause) {
		os.mu.Lock()
		holdsObjects := len(os.held) > 0
		os.mu.Unlock()
		if holdsObjects {
			began := time.Now()
			runtime.GC()
			pause = max(time.Second, 100*time.Since(began))
		}
	}
}
