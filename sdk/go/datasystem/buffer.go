package datasystem

import (
	"context"
	"errors"

	"yr/pkg/wire"
	"yr/pkg/yr"
	"yr/sdk/go/session"
)

// Buffer is room for a value that is made in place, so that it is never copied.
// Nobody else sees it before Publish. It belongs to one goroutine at a time.
type Buffer struct {
	c     *Client
	key   string
	head  wire.KeySet
	small []byte        // a value that travels over the socket
	room  *session.Room // of a larger one
	over  bool
}

// Create makes room for a value of size bytes. What is in it is not defined. The
// caller ends it with Publish or Discard.
func (c *Client) Create(ctx context.Context, key string, size int, options ...SetOption) (*Buffer, error) {
	if err := yr.CheckKey(raw(key)); err != nil {
		return nil, err
	}
	head, err := c.settings(options)
	if err != nil {
		return nil, err
	}
	b := &Buffer{c: c, key: key, head: head}
	if size <= wire.MaxInlinePut {
		b.small = make([]byte, max(size, 0))
		return b, nil
	}
	r, err := c.session.Alloc(ctx, uint64(size))
	if err != nil {
		return nil, err
	}
	b.room = &r
	return b, nil
}

// Bytes is where the value is written, until Publish or Discard.
func (b *Buffer) Bytes() []byte {
	switch {
	case b.over:
		return nil
	case b.room == nil:
		return b.small
	}
	return b.room.Bytes()
}

// Publish binds the key to what is in the buffer, and ends it. If the daemon was
// restarted since Create, the error has the code [yr.BufferLost]: the value is
// to be made again.
func (b *Buffer) Publish(ctx context.Context) error {
	if b.over {
		return yr.E("publish "+b.key, yr.BufferLost, "the buffer was published or discarded before")
	}
	b.over = true
	life, value := uint64(0), wire.Value{Kind: wire.Inline, Data: b.small}
	if b.room != nil {
		if err := b.room.Flush(ctx); err != nil {
			b.room.Drop()
			return err
		}
		life, value = b.room.Life(), wire.Value{Kind: wire.Placed, Place: b.room.Place()}
		defer b.room.Published()
	}
	b.head.N, b.head.Timeout = 1, timeout(ctx)
	a, err := b.c.session.Ask(ctx, life, func(dst []byte, corr uint64) []byte {
		dst, at := wire.AppendKeySet(dst, corr, &b.head)
		return wire.EndKeys(wire.AppendKeyWrite(dst, raw(b.key), &value, 0, nil), at)
	}, nil)
	if errors.Is(err, session.ErrBroken) {
		return &yr.Error{Op: "publish " + b.key, Code: yr.BufferLost, Msg: "make the value again", Err: err}
	}
	if err != nil {
		return err
	}
	var failed Failures
	if err := failures(a, &failed, func(uint32) string { return b.key }); err != nil {
		return err
	}
	return single(failed.error())
}

// Discard ends a buffer that is not published. After Publish it does nothing.
func (b *Buffer) Discard() {
	if !b.over && b.room != nil {
		b.room.Drop()
	}
	b.over = true
}
