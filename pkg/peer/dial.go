package peer

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"time"

	"yr/pkg/yr"
)

// alpn names the protocol inside TLS, so that an acceptor can tell nodes from
// HTTP clients without a look at what they say.
const alpn = "yrp1"

// dial makes an authenticated connection. The error of a refusal is typed.
func (p *Peers) dial(ctx context.Context, address, protocol string, expect yr.Node, own identity) (*socket, *message, error) {
	sock, welcome, err := p.dialOnce(ctx, address, protocol, expect, own)
	if err == nil || p.key == "" || !mayBeOutdated(err) {
		return sock, welcome, err
	}
	switch renewal := p.RenewFrom(ctx, address); {
	case renewal == nil:
		return p.dialOnce(ctx, address, protocol, expect, own)
	case errors.Is(renewal, ErrBehind), ctx.Err() != nil:
		err = yr.Wrap("peer: connect to "+address, yr.Communication, renewal)
	}
	return nil, nil, err
}

func (p *Peers) dialOnce(ctx context.Context, address, protocol string, expect yr.Node, own identity) (*socket, *message, error) {
	if p.opt.Token == "" {
		return nil, nil, yr.E("peer: connect", yr.ParamInvalid, "a node needs its cluster's token to talk to others")
	}
	ctx, cancel := context.WithTimeout(ctx, p.pace.dial)
	defer cancel()
	stop := context.AfterFunc(p.ctx, cancel)
	defer stop()
	conn, err := p.connect(ctx, address)
	if err != nil {
		return nil, nil, yr.Wrap("peer: connect", yr.Communication, err)
	}
	tcp := conn.(transport)
	sock, welcome, err := p.introduce(ctx, tcp, address, protocol, expect, own)
	if err != nil {
		_ = tcp.Close()
		return nil, nil, yr.Wrap("peer: connect to "+address, yr.Communication, err)
	}
	return sock, welcome, nil
}

// redialInterval is the time between the TCP connections that one dial attempts.
const redialInterval = 500 * time.Millisecond

// dialRepeatedly starts further attempts while none has ended, and returns the result of the first that does. The kernel
// doubles its pause after each lost SYN, so a single attempt would notice the end of an outage seconds late.
func (p *Peers) dialRepeatedly(ctx context.Context, address string) (net.Conn, error) {
	type result struct {
		conn net.Conn
		err  error
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	first, returned := make(chan result), make(chan struct{})
	defer close(returned)
	for {
		go func() {
			conn, err := p.opt.Dial(ctx, "tcp", address)
			select {
			case first <- result{conn, err}:
			case <-returned:
				if err == nil {
					_ = conn.Close()
				}
			}
		}()
		select {
		case r := <-first:
			return r.conn, r.err
		case <-time.After(redialInterval):
		}
	}
}

// introduce is the dialing side of TLS and the handshake, within ctx.
func (p *Peers) introduce(ctx context.Context, tcp transport, address, protocol string, expect yr.Node, own identity) (*socket, *message, error) {
	release := context.AfterFunc(ctx, func() { _ = tcp.SetDeadline(time.Unix(1, 0)) })
	sock, err := p.secure(ctx, tcp, address)
	if err != nil {
		release()
		return nil, nil, err
	}
	welcome, err := p.greet(sock, own, protocol, expect)
	if !release() && err == nil {
		err = ctx.Err()
	}
	if err != nil {
		if cause := context.Cause(ctx); cause != nil {
			err = errors.Join(err, cause)
		}
		return nil, nil, err
	}
	if welcome.checksums {
		sock.addChecksums(protocol)
	}
	return sock, welcome, nil
}

// secure wraps a dialed connection in TLS if that is configured.
func (p *Peers) secure(ctx context.Context, tcp transport, address string) (*socket, error) {
	if p.opt.TLS == nil {
		return plainSocket(tcp)
	}
	cfg, err := p.opt.TLS.Client()
	if err != nil {
		return nil, err
	}
	cfg = cfg.Clone()
	cfg.NextProtos = []string{alpn}
	if cfg.ServerName == "" {
		cfg.ServerName, _, _ = net.SplitHostPort(address)
	}
	var tc *tls.Conn
	sock, err := tlsSocket(tcp, func(c net.Conn) *tls.Conn { tc = tls.Client(c, cfg); return tc })
	if err != nil {
		return nil, err
	}
	if err := tc.HandshakeContext(ctx); err != nil {
		return nil, explainTLS(err)
	}
	return sock, nil
}

// explainTLS gives a failed TLS handshake its code.
func explainTLS(err error) error {
	var record tls.RecordHeaderError
	var invalid *tls.CertificateVerificationError
	var unknown x509.UnknownAuthorityError
	var alert tls.AlertError
	switch {
	case errors.As(err, &record), errors.Is(err, io.EOF):
		e := refuse(refusedPlain, "the other end does not speak TLS; configure it on every node or on none (%v)", err)
		return e
	case errors.As(err, &invalid), errors.As(err, &unknown), errors.As(err, &alert):
		return &yr.Error{
			Op: "tls", Code: yr.Unauthorized, Err: err,
			Msg: "nodes need the same token, and valid certificates of the same authority",
		}
	}
	return err
}
