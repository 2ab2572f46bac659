package peer

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
)

// useHTTPS answers plain HTTP at a port with TLS. SDKs up to 7e3a5e4 match this text; later ones read the Upgrade header.
const useHTTPS = "This port speaks TLS: use https."

// Secured is a connection inside TLS, of somebody who is no node.
type Secured struct {
	*tls.Conn
	Certificate []byte // that this end has shown, DER
}

// Read implements net.Conn. A client that does not speak TLS is told so.
func (s *Secured) Read(p []byte) (int, error) {
	n, err := s.Conn.Read(p)
	if err != nil {
		if plain := new(tls.RecordHeaderError); errors.As(err, plain) {
			if tcp, ok := plain.Conn.(*net.TCPConn); ok {
				badRequest(tcp, useHTTPS)
			}
		}
	}
	return n, err
}

// badRequest says why a connection is closed. It reads what is still coming, until the connection's
// deadline: closing over unread bytes would take the answer back.
func badRequest(tcp transport, why string) {
	head := "HTTP/1.0 400 Bad Request\r\nContent-Type: text/plain\r\n"
	if why == useHTTPS {
		head += "Upgrade: TLS/1.2\r\n"
	}
	_, _ = io.WriteString(tcp, head+"\r\n"+why+"\n")
	_ = tcp.CloseWrite()
	_, _ = io.Copy(io.Discard, io.LimitReader(tcp, 64<<10))
	_ = tcp.Close()
}

// Secure speaks TLS at a port to which no node comes. Unlike Split it sorts nothing out, so any
// number of clients may connect at once. config is asked for each of them.
func Secure(ln net.Listener, config func() *tls.Config) net.Listener { return securing{ln, config} }

type securing struct {
	net.Listener
	config func() *tls.Config
}

// Accept implements net.Listener. The handshake is part of the first read.
func (s securing) Accept() (net.Conn, error) {
	conn, err := s.Listener.Accept()
	if err != nil {
		return nil, err
	}
	cfg := s.config()
	return &Secured{Conn: tls.Server(conn, cfg), Certificate: cfg.Certificates[0].Certificate[0]}, nil
}
