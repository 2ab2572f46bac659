package peer

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
)

// useHTTPS answers plain HTTP at a port with TLS. SDKs up to 0.1.0 match this text; later ones read the Upgrade header.
const useHTTPS = "This port speaks TLS: use https."

// Secured is a TLS connection from a client that is not a node.
type Secured struct {
	*tls.Conn
	Certificate []byte // the certificate that this end presented, in DER
}

// Read implements net.Conn. A client that does not use TLS gets an HTTP error.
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

// badRequest sends an HTTP error and closes the connection. It first discards input until the connection's
// deadline, because closing with unread input resets the connection and can lose the response.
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

// Secure serves TLS on a port that nodes do not use. Unlike Split, it does not detect protocols, so any
// number of clients may connect at once. config is called for each connection.
func Secure(ln net.Listener, config func() *tls.Config) net.Listener { return tlsListener{ln, config} }

type tlsListener struct {
	net.Listener
	config func() *tls.Config
}

// Accept implements net.Listener. The handshake is part of the first read.
func (s tlsListener) Accept() (net.Conn, error) {
	conn, err := s.Listener.Accept()
	if err != nil {
		return nil, err
	}
	cfg := s.config()
	secured := &Secured{Conn: tls.Server(conn, cfg)}
	if len(cfg.Certificates) > 0 { // the public port may choose one by host name; it opens no sessions, which need it
		secured.Certificate = cfg.Certificates[0].Certificate[0]
	}
	return secured, nil
}
