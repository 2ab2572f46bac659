package gateway

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"io"
	"net"
	"net/http"
	"strings"
	"time"

	"yr/gateway/httpapi"
	"yr/pkg/checksum"
	"yr/pkg/peer"
	"yr/pkg/tokens"
	"yr/pkg/yr"
)

// Drivers on other machines come in here: a request to change the protocol, after which the connection
// is the agent's. The token is proved and never sent, over TLS neither: a driver need not know the certificate's
// authority then, for the proofs cover the certificate. Two requests on one connection:
//
//	driver                                       node
//	GET /yr/v1/session, Yr-Nonce: n
//	                                             401, WWW-Authenticate: Yr-Proof nonce="m"
//	the same, Authorization: Yr-Proof <MAC>
//	                                             101, Yr-Proof: <MAC>
//
// The token may be a tenant's. The driver does not say which: the node tries the keys of all valid ones, so every SDK can use them.
//
// The first request is enough with a client's certificate, or where no token is asked for. With `Upgrade: yr-http` the
// connection goes on with HTTP, for whoever has a session and wants to ask what the other nodes ask.

const (
	sessionPath     = "/yr/v1/session"
	sessionProtocol = "yr-line"
	askingProtocol  = "yr-http"
	proofScheme     = "Yr-Proof"
	nonceLen        = 32

	// A client without TLS asks for the blocks of pkg/checksum with this header, and the node repeats it to agree.
	checksumHeader = "Yr-Checksum"
	checksumKind   = "crc32"
)

// The two sides of a proof: neither can be sent back as the other.
const (
	proofOfDriver = "yr driver\x00"
	proofOfNode   = "yr node\x00"
)

// door is what sessions need of the gateway.
type door struct {
	ring      tokens.RingSource
	insecure  bool
	certified bool          // a client's certificate does for the token
	file      string        // where a person finds the token
	tokens    *tokens.Store // nil: there are none of tenants
	accept    func(net.Conn)
	acceptAs  func(net.Conn, *tokens.Grant)
	asking    *handedListener // takes the connections that go on with HTTP
}

// provedConn is a connection that goes on with HTTP, and whose it is.
type provedConn struct {
	net.Conn
	token string // of a tenant; empty: an administrator's
	who   string // that administrator, for the audit log
}

func newDoor(o Options) *door {
	return &door{
		ring: o.ring(), insecure: o.Insecure, certified: o.ClusterTLS, file: o.TokenFile,
		tokens: o.Tokens, accept: o.Sessions, acceptAs: o.SessionsAs, asking: newHandedListener(),
	}
}

// inFront serves sessionPath and leaves the rest to next.
func (d *door) inFront(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == sessionPath && d.accept != nil {
			d.ServeHTTP(w, r)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// ServeHTTP implements http.Handler.
func (d *door) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	conn, ok := r.Context().Value(connKey{}).(*countedConn)
	protocol := sessionProtocol
	if strings.EqualFold(r.Header.Get("Upgrade"), askingProtocol) {
		protocol = askingProtocol
	}
	if !ok || r.Method != http.MethodGet || !strings.EqualFold(r.Header.Get("Upgrade"), protocol) {
		w.Header().Set("Upgrade", sessionProtocol)
		httpapi.Write(w, http.StatusUpgradeRequired, httpapi.Error{Code: yr.ParamInvalid,
			Message: "SDKs on other machines open their sessions here: GET with `Upgrade: " + sessionProtocol + "`"})
		return
	}
	ours, grant, err := d.admit(conn, r.Header)
	if err == nil && grant != nil {
		err = develop.admit(grant.Role, "open a session, which can run code")
	}
	if err != nil {
		w.Header().Set("WWW-Authenticate", proofScheme+` nonce="`+hex.EncodeToString(conn.nonce)+`"`)
		httpapi.Fail(w, err)
		return
	}
	hijacked, buffer, err := http.NewResponseController(w).Hijack()
	if err != nil {
		httpapi.Fail(w, yr.Wrap("session", yr.Internal, err))
		return
	}
	_ = hijacked.SetDeadline(time.Now().Add(readHeaderTimeout))
	response := "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: " + protocol + "\r\n" +
		proofScheme + ": " + hex.EncodeToString(ours) + "\r\n"
	wantsChecksums := r.Header.Get(checksumHeader) == checksumKind
	if wantsChecksums {
		response += checksumHeader + ": " + checksumKind + "\r\n"
	}
	_, err = io.WriteString(hijacked, response+"\r\n")
	if err != nil || buffer.Reader.Buffered() > 0 { // a client waits for the answer
		_ = hijacked.Close()
		return
	}
	upgraded := conn.detach()
	if wantsChecksums {
		upgraded = checksum.NewConn(upgraded)
	}
	switch {
	case protocol == askingProtocol && grant != nil:
		d.asking.hand(provedConn{Conn: upgraded, token: grant.Text})
	case protocol == askingProtocol:
		d.asking.hand(provedConn{Conn: upgraded, who: "remote driver"})
	case grant != nil:
		d.acceptAs(upgraded, grant)
	default:
		d.accept(upgraded)
	}
}

// admit says whether a driver may come in, and returns this node's proof for it, and its grant if it has a tenant's token. Otherwise
// the connection has a new nonce, that the next request must answer.
func (d *door) admit(conn *countedConn, h http.Header) ([]byte, *tokens.Grant, error) {
	theirs, err := hex.DecodeString(h.Get("Yr-Nonce"))
	if err != nil || len(theirs) != nonceLen {
		return nil, nil, yr.E("session", yr.ParamInvalid, "the header Yr-Nonce has %d random bytes in hexadecimal", nonceLen)
	}
	ours := conn.nonce
	conn.nonce = make([]byte, nonceLen)
	_, _ = rand.Read(conn.nonce) // never fails
	certificate, known := conn.certificates()
	ring := d.ring()
	if d.insecure || known && d.certified {
		return proof(tokens.ProofKey(ring.Current), proofOfNode, theirs, ours, certificate), nil, nil
	}
	scheme, text, _ := strings.Cut(h.Get("Authorization"), " ")
	if ours == nil || !strings.EqualFold(scheme, proofScheme) {
		return nil, nil, yr.E("session", yr.Unauthorized, "prove that you know the cluster's token (Config.auth_token or YR_JWT_TOKEN); "+
			"`yr start` shows it, and on the master it is in %s", d.file)
	}
	got, err := hex.DecodeString(text)
	proves := func(key []byte) bool {
		return err == nil && hmac.Equal(got, proof(key, proofOfDriver, theirs, ours, certificate))
	}
	for _, token := range ring.Accepted() {
		if key := tokens.ProofKey(token); proves(key) {
			return proof(key, proofOfNode, theirs, ours, certificate), nil, nil
		}
	}
	if d.tokens != nil {
		for _, grant := range d.tokens.Grants() {
			if proves(grant.ProofKey) {
				return proof(grant.ProofKey, proofOfNode, theirs, ours, certificate), grant, nil
			}
		}
	}
	return nil, nil, yr.E("session", yr.Unauthorized, "the token is not this cluster's, or it is a tenant's that has expired or was revoked; "+
		"`yr start` shows the cluster's, and on the master it is in %s", d.file)
}

// proof is a MAC over both nonces and the certificate that the driver sees, so that nobody in the middle can pass it on.
func proof(key []byte, side string, driver, node, certificate []byte) []byte {
	m := hmac.New(sha256.New, key)
	sum := sha256.Sum256(certificate)
	for _, part := range [][]byte{[]byte(side), driver, node, sum[:]} {
		m.Write(part)
	}
	return m.Sum(nil)
}

type connKey struct{}

// rememberConn lets the door see the connection of a request.
func rememberConn(ctx context.Context, c net.Conn) context.Context {
	return context.WithValue(ctx, connKey{}, c)
}

// certificates returns the certificate that this end has shown, nil without TLS, and whether the
// other end has shown one that the cluster's authority has signed.
func (c *countedConn) certificates() (own []byte, known bool) {
	s, ok := c.Conn.(*peer.Secured)
	if !ok {
		return nil, false
	}
	return s.Certificate, len(s.ConnectionState().PeerCertificates) > 0
}

// detach takes the connection out of the gateway's hands, and its count.
func (c *countedConn) detach() net.Conn {
	c.release()
	return c.Conn
}
