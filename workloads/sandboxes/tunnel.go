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
	"yr/pkg/retry"
	core "yr/pkg/yr"
	"yr/sdk/go/yr"
	"yr/workloads/sandboxes/guest"
)

// Connections into a sandbox travel in calls of its instance, so they work from any node and without a network.

// maxResponse bounds what the daemon decodes of a guest's response.
const maxResponse = 64 << 20

const dialAttempts = 3

// Transport reaches a TCP port of the sandbox, or with 0 its guest. It keeps no idle connection, which would count as use.
func (b *Sandbox) Transport(port int) http.RoundTripper {
	return httpclient.New(httpclient.Options{Dial: func(ctx context.Context, _ string) (net.Conn, error) { return b.dial(ctx, port) }}).Transport
}

// Sandbox is a handle of a sandbox, for one request at a time. A connection resumes the sandbox if necessary.
type Sandbox struct {
	ID       string
	service  Service
	record   *record // nil: a sandbox of 0.2.0, or a handle that resumes nothing
	instance *yr.Instance
}

// Node returns where the sandbox runs, or "" for a sandbox of 0.2.0.
func (b *Sandbox) Node() core.Node { return cmp.Or(b.record, &record{}).Node }

func call(ctx context.Context, instance *yr.Instance, method string, p guest.Packet) (guest.Packet, error) {
	ref := instance.Call(ctx, method, p)
	defer ref.Release()
	return yr.Get[guest.Packet](ctx, ref)
}

// connect opens a connection in the guest. Nothing has been sent yet, so it may try again in the sandbox's next run.
func (b *Sandbox) connect(ctx context.Context, port int) (guest.Packet, error) {
	for attempt := 1; ; attempt++ {
		opened, err := call(ctx, b.instance, guest.Dial, guest.Packet{Port: port})
		if err == nil || b.record == nil || attempt == dialAttempts {
			return opened, err
		}
		next, failure := b.service.Resume(ctx, b.ID)
		if failure != nil {
			return opened, failure
		}
		if next.instance.ID() == b.instance.ID() { // the port is closed, or the node has yet to notice the end
			retry.Sleep(ctx, retryPause)
		}
		b.record, b.instance = next.record, next.instance
	}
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
	opened, err := b.connect(ctx, port)
	if err != nil {
		return nil, err
	}
	id, instance := guest.Packet{Conn: opened.Conn}, b.instance
	ctx, stop := context.WithCancelCause(context.WithoutCancel(ctx))
	client, pipe := net.Pipe()
	go func() {
		defer pipe.Close()
		for ctx.Err() == nil {
			p, err := call(ctx, instance, guest.Read, id)
			if len(p.Data) > 0 {
				_, err = pipe.Write(p.Data)
			}
			if core.CodeOf(err) == core.InstanceNotFound { // after a 404, clients would run the command a second time
				err = core.E("sandbox", core.InstanceExited, "it was stopped during the request")
			}
			if err != nil || p.EOF {
				stop(cmp.Or(err, io.EOF))
			}
		}
	}()
	go func() {
		for data := make([]byte, guest.MaxData); ctx.Err() == nil; {
			if n, _ := pipe.Read(data); n > 0 {
				_, _ = call(ctx, instance, guest.Write, guest.Packet{Conn: id.Conn, Data: data[:n]}) // the reader learns of a failure
			}
		}
		instance.Call(context.WithoutCancel(ctx), guest.Close, id).Release()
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
