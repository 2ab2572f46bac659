// Package httpclient constructs HTTP clients. They ignore the proxy variables of the environment,
// which are not meant for traffic inside a cluster, and they pass bodies on without decompressing them.
package httpclient

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"time"
)

// idleTimeout is how long an unused connection stays open.
const idleTimeout = 30 * time.Second

// Dial connects to an address, host:port.
type Dial = func(ctx context.Context, address string) (net.Conn, error)

// Options configure a client. The zero value opens one TCP connection for each request.
type Options struct {
	Dial           Dial          // nil means TCP
	DialTimeout    time.Duration // 0 means no limit
	TLS            *tls.Config   // for https URLs; nil means the system's certificate authorities
	MaxIdlePerHost int           // connections kept for reuse; with 0, the client needs no closing
	MaxIdle        int           // the same for all hosts together; 0 means no limit
}

// DialError reports that a connection could not be opened.
type DialError struct{ Err error }

func (e *DialError) Error() string { return e.Err.Error() }
func (e *DialError) Unwrap() error { return e.Err }

// New returns a client. A proxy, which must not follow redirects, uses the client's Transport.
func New(o Options) *http.Client {
	return &http.Client{Transport: &http.Transport{
		DialContext:         o.dial,
		TLSClientConfig:     o.TLS,
		DisableCompression:  true,
		DisableKeepAlives:   o.MaxIdlePerHost == 0,
		MaxIdleConnsPerHost: o.MaxIdlePerHost,
		MaxIdleConns:        o.MaxIdle,
		IdleConnTimeout:     idleTimeout,
	}}
}

func (o Options) dial(ctx context.Context, network, address string) (conn net.Conn, err error) {
	if o.DialTimeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, o.DialTimeout)
		defer cancel()
	}
	if o.Dial != nil {
		conn, err = o.Dial(ctx, address)
	} else {
		conn, err = new(net.Dialer).DialContext(ctx, network, address)
	}
	if err != nil {
		return nil, &DialError{err}
	}
	return conn, nil
}
