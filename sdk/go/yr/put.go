package yr

import (
	"context"
	"slices"

	"yr/pkg/portable"
	"yr/pkg/wire"
	core "yr/pkg/yr"
)

// Put keeps a value in the cluster, once for all calls that are given the [Ref]. It is copied: what is
// over 4 KiB into shared memory, where every process of this machine reads it in place.
func (c *Client) Put(ctx context.Context, value any) (*Ref, error) {
	o, err := c.put(ctx, value)
	if err != nil {
		return nil, core.Wrap("put", core.CodeOf(err), err)
	}
	return newRef(c, o), nil
}

func (c *Client) put(ctx context.Context, value any) (*object, error) {
	p := packs.Get().(*pack)
	defer p.free()
	if err := p.draft.Set(c.reader.Mode, value, p.note); err != nil {
		return nil, err
	}
	contains, err := p.contained(c.objects)
	if err != nil {
		return nil, err
	}
	defer c.objects.keepUntilRead(p.refs)
	if p.draft.Size() <= wire.MaxInlinePut {
		if o, err := c.objects.putInline(ctx, p.draft.Bytes, contains); o != nil || err != nil {
			return o, err
		}
	}
	return c.objects.publish(ctx, func(core.ID) *portable.Draft { return &p.draft }, contains, nil)
}

// putInline makes an object of a small value. There is none if the daemon holds as many of them
// as it may.
func (os *objects) putInline(ctx context.Context, data []byte, contains wire.IDs) (o *object, err error) {
	budget := os.c.session.Welcome().GetInlinePutBudget()
	err = os.c.session.Post(ctx, 0, func(dst []byte) []byte {
		os.mu.Lock()
		defer os.mu.Unlock()
		if os.inline+uint64(len(data)) > budget {
			return dst
		}
		o = os.fresh()
		o.value = wire.Value{Kind: wire.Inline, Data: slices.Clone(data), Contains: contains}
		o.inline = uint64(len(data))
		os.inline += o.inline
		os.held[o.id] = o
		return wire.AppendObject(dst, wire.PutType, 0, o.id, &o.value)
	})
	return o, err
}
