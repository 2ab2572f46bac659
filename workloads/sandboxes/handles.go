package sandboxes

// A sandbox that was created with a handle is temporary: its record lists the open handles, and the release of the last
// one deletes it. An empty list means that the sandbox stays, and such a list never grows again.

import (
	"context"
	"errors"
	"slices"
	"time"
)

// maxHandles bounds the record. A sandbox with more handles stays.
const maxHandles = 1000

// Opener describes the client that creates or opens a sandbox.
type Opener struct {
	Handle  string // a unique name that the client will release; empty: the sandbox stays
	WorkDir string // of a new sandbox; it is only stored for later clients
}

// Holding is what a client learns when it opens a sandbox.
type Holding struct {
	Held    bool // the sandbox is temporary, and counts the client's handle
	WorkDir string
}

// Hold adds a handle to a temporary sandbox. With the empty handle, the sandbox stays from now on.
func (s Service) Hold(ctx context.Context, id, handle string) (Holding, error) {
	for {
		r, err := s.read(ctx, id)
		if err != nil {
			return Holding{}, err
		}
		if r == nil {
			return Holding{}, notFound(id)
		}
		if r.addHandle(handle) {
			err = s.writeHandles(ctx, r)
		}
		if !errors.Is(err, errChanged) {
			return Holding{Held: len(r.Handles) > 0, WorkDir: r.WorkDir}, err
		}
	}
}

func (s Service) writeHandles(ctx context.Context, r *record) error {
	r.renewIfOverdue(time.Now())
	return s.replace(ctx, s.all.opt.Records, r)
}

func (r *record) addHandle(handle string) (changed bool) {
	switch {
	case len(r.Handles) == 0, slices.Contains(r.Handles, handle):
		return false
	case handle == "", len(r.Handles) == maxHandles:
		r.Handles = nil
	default:
		r.Handles = append(r.Handles, handle)
	}
	return true
}

// Release removes a handle, and deletes a temporary sandbox with its last one. Repeating it is no error.
func (s Service) Release(ctx context.Context, id, handle string) error {
	for {
		r, err := s.read(ctx, id)
		if err != nil || r == nil || !slices.Contains(r.Handles, handle) {
			return err
		}
		r.Handles = slices.DeleteFunc(r.Handles, func(other string) bool { return other == handle })
		if len(r.Handles) == 0 {
			err = s.remove(ctx, r)
		} else {
			err = s.writeHandles(ctx, r)
		}
		if !errors.Is(err, errChanged) {
			return err
		}
	}
}
