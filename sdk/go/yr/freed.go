package yr

import (
	"context"

	"yr/pkg/wire"
	core "yr/pkg/yr"
	"yr/sdk/go/session"
)

// ReleaseAndWait releases the reference, and returns when no program, call or value refers to the object any more.
// The object must be a put, a result or an item of this client.
func (r *Ref) ReleaseAndWait(ctx context.Context) error {
	const op = "wait until an object is freed"
	c, id := r.c, r.o.id
	r.Release()
	if id.IsZero() { // its call was never sent
		return nil
	}
	if !c.session.Welcome().GetCallControl() {
		return core.E(op, core.ParamInvalid, "the node's version of yr does not support that; upgrade it")
	}
	a, err := c.session.AskAgain(ctx, func(dst []byte, corr uint64) []byte {
		return wire.AppendBytes(dst, wire.AwaitFree, 0, corr, id[:])
	}, nil)
	if err != nil {
		return err
	}
	return session.StatusError(op, a.Body)
}
