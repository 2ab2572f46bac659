package sandboxes

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"io"
	"net"
	"net/http"

	"yr/pkg/httpclient"
	core "yr/pkg/yr"
	"yr/sdk/go/yr"
	"yr/workloads/sandboxes/guest"
)

// Connections into a sandbox travel in calls of its instance, so they work from any node and without a network.

// maxResponse bounds what the daemon decodes of a guest's response.
const maxResponse = 64 << 20

// Transport reaches a TCP port of the sandbox, or with 0 its guest. It keeps no idle connection, which would count as use.
func (b *Sandbox) Transport(port int) http.RoundTripper {
	return httpclient.New(httpclient.Options{Dial: func(ctx context.Context, _ string) (net.Conn, error) { return b.dial(ctx, port) }}).Transport
}

func (b *Sandbox) call(ctx context.Context, method string, p guest.Packet) (guest.Packet, error) {
	ref := b.Instance.Call(ctx, method, p)
	defer ref.Release()
	return yr.Get[guest.Packet](ctx, ref)
}

// tunnel is a connection whose Read reports why the sandbox has ended.
type tunnel struct {
	net.Conn
	cause func() error
	stop  context.CancelCauseFunc
}

func (t *tunnel) Read(p []byte) (int, error) {
	n, err := t.Conn.Read(p)
	if err != nil {
		err = cmp.Or(t.cause(), err)
	}
	return n, err
}

func (t *tunnel) Close() error {
	t.stop(net.ErrClosed)
	return t.Conn.Close()
}

func (b *Sandbox) dial(ctx context.Context, port int) (net.Conn, error) {
	opened, err := b.call(ctx, guest.Dial, guest.Packet{Port: port})
	if err != nil {
		return nil, err
	}
	id := guest.Packet{Conn: opened.Conn}
	ctx, stop := context.WithCancelCause(context.WithoutCancel(ctx))
	client, pipe := net.Pipe()
	go func() {
		defer pipe.Close()
		for ctx.Err() == nil {
			p, err := b.call(ctx, guest.Read, id)
			if len(p.Data) > 0 {
				_, err = pipe.Write(p.Data)
			}
			if err != nil || p.EOF {
				stop(cmp.Or(err, io.EOF))
			}
		}
	}()
	go func() {
		for data := make([]byte, guest.MaxData); ctx.Err() == nil; {
			if n, _ := pipe.Read(data); n > 0 {
				_, _ = b.call(ctx, guest.Write, guest.Packet{Conn: id.Conn, Data: data[:n]}) // the reader learns of a failure
			}
		}
		b.Instance.Call(context.WithoutCancel(ctx), guest.Close, id).Release()
	}()
	return &tunnel{client, func() error { return context.Cause(ctx) }, stop}, nil
}

// request returns the body of the guest's response, which the caller closes.
func (b *Sandbox) request(ctx context.Context, method, path string, body io.Reader) (io.ReadCloser, error) {
	r, err := http.NewRequestWithContext(ctx, method, "http://sandbox"+path, body)
	if err != nil {
		return nil, err
	}
	response, err := b.Transport(0).RoundTrip(r)
	if err != nil {
		return nil, err
	}
	if response.StatusCode != http.StatusOK {
		defer response.Body.Close()
		text, _ := io.ReadAll(io.LimitReader(response.Body, maxResponse))
		return nil, cmp.Or(b.errorIn(text), io.ErrUnexpectedEOF)
	}
	return response.Body, nil
}

// Invoke runs an action of the guest, and decodes its result.
func (b *Sandbox) Invoke(ctx context.Context, action string, args, into any) error {
	text, err := json.Marshal(guest.Request{Action: action, Args: args})
	if err != nil {
		return err
	}
	text, err = b.InvokeRaw(ctx, bytes.NewReader(text))
	return cmp.Or(err, b.errorIn(text), json.Unmarshal(text, into))
}

// InvokeRaw sends the JSON of a guest.Request, and returns the JSON of its result.
func (b *Sandbox) InvokeRaw(ctx context.Context, request io.Reader) ([]byte, error) {
	body, err := b.request(ctx, http.MethodPost, "/invoke", request)
	if err != nil {
		return nil, err
	}
	defer body.Close()
	return io.ReadAll(io.LimitReader(body, maxResponse))
}

func (b *Sandbox) errorIn(result []byte) error {
	var failure struct{ Error string }
	if json.Unmarshal(result, &failure) == nil && failure.Error != "" {
		return core.E("sandbox "+b.ID, core.ParamInvalid, "%.500s", failure.Error)
	}
	return nil
}
