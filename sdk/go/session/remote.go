package session

// Authenticated connections to a node on another machine. docs/http.md describes the exchange.

import (
	"bufio"
	"context"
	"crypto/hkdf"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"encoding/hex"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"yr/pkg/checksum"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

const nonceLen = 32

var keepAlive = net.KeepAliveConfig{Enable: true, Idle: 5 * time.Second, Interval: 3 * time.Second, Count: 3}

// remote is a Node that is reached over TCP.
type remote struct {
	address string
	token   string      // is proved and never sent
	tls     *tls.Config // nil: checksums instead
}

// IsRemote reports whether the node is on another machine, so that values are copied instead of mapped.
func (s *Session) IsRemote() bool { return s.options.Hello.GetApart() }

// Connect implements Node.
func (r *remote) Connect(ctx context.Context) (io.ReadWriteCloser, error) {
	return openLine(ctx, func(ctx context.Context) (net.Conn, error) { return r.dial(ctx, "yr-line") })
}

// Map implements Node.
func (r *remote) Map(context.Context, *wirepb.MapRequest) (int, error) {
	return -1, yr.E(op, yr.ParamInvalid, "the memory of another machine cannot be mapped")
}

// DialAPI implements APIDialer.
func (r *remote) DialAPI(ctx context.Context) (net.Conn, error) { return r.dial(ctx, "yr-http") }

func (r *remote) dial(ctx context.Context, protocol string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, helloTimeout)
	defer cancel()
	tcp := &net.Dialer{KeepAliveConfig: keepAlive, Control: limitSilence}
	dial := tcp.DialContext
	if r.tls != nil {
		dial = (&tls.Dialer{NetDialer: tcp, Config: r.tls}).DialContext
	}
	conn, err := dial(ctx, "tcp", r.address)
	if err != nil {
		return nil, r.unreachable(err)
	}
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	upgraded, err := r.upgrade(conn, protocol)
	if !stop() {
		err = r.unreachable(ctx.Err())
	}
	if err != nil {
		_ = conn.Close()
		return nil, err
	}
	return upgraded, nil
}

func (r *remote) unreachable(cause error) error {
	return yr.E(op, yr.InitConnection, "cannot connect to the node at %s (%v); check the address and the network", r.address, cause)
}

// upgrade changes the protocol of a connection, after both ends have proved that they know the token.
func (r *remote) upgrade(conn net.Conn, protocol string) (net.Conn, error) {
	nonces := make([]byte, nonceLen)
	_, _ = rand.Read(nonces) // never fails
	request := "GET /yr/v1/session HTTP/1.1\r\nHost: " + r.address + "\r\nConnection: Upgrade\r\nUpgrade: " + protocol +
		"\r\nYr-Nonce: " + hex.EncodeToString(nonces) + "\r\n"
	if r.tls == nil {
		request += "Yr-Checksum: crc32\r\n"
	}
	status, header, body, err := exchange(conn, request)
	if status == http.StatusUnauthorized && r.token != "" {
		_, challenge, _ := strings.Cut(header.Get("WWW-Authenticate"), `"`)
		nonces, _ = hex.AppendDecode(nonces, []byte(strings.TrimSuffix(challenge, `"`))) // a wrong one fails the proof
		status, header, body, err = exchange(conn, request+"Authorization: Yr-Proof "+r.proof(conn, "yr driver", nonces)+"\r\n")
	}
	switch {
	case err != nil:
		return nil, r.unreachable(err)
	case status != http.StatusSwitchingProtocols:
		return nil, r.refusal(status, body)
	case r.token != "" && !hmac.Equal([]byte(header.Get("Yr-Proof")), []byte(r.proof(conn, "yr node", nonces))):
		return nil, yr.E(op, yr.Unauthorized, "the server at %s does not know this program's token; check the address", r.address)
	case header.Get("Yr-Checksum") != "":
		return checksum.NewConn(conn), nil
	}
	return conn, nil
}

// exchange sends the head of a request. The node sends nothing behind its response, so the buffer can be dropped.
func exchange(conn net.Conn, request string) (status int, _ http.Header, body []byte, _ error) {
	if _, err := io.WriteString(conn, request+"\r\n"); err != nil {
		return 0, nil, nil, err
	}
	response, err := http.ReadResponse(bufio.NewReader(io.LimitReader(conn, 64<<10)), nil)
	if err != nil {
		return 0, nil, nil, err
	}
	defer func() { _ = response.Body.Close() }()
	body, _ = io.ReadAll(response.Body) // it only explains the status
	return response.StatusCode, response.Header, body, nil
}

func (r *remote) refusal(status int, body []byte) error {
	var said struct {
		Code    yr.Code
		Message string
	}
	_ = json.Unmarshal(body, &said)
	switch {
	case status == http.StatusBadRequest && r.tls == nil:
		return yr.E(op, yr.InitConnection, "the node at %s speaks TLS only; begin its address with https://", r.address)
	case status == http.StatusUnauthorized && r.token == "":
		return yr.E(op, yr.Unauthorized, "the node at %s needs a token; run `yr login`, or set YR_TOKEN or Options.Token", r.address)
	case said.Code == yr.OK:
		return yr.E(op, yr.InitConnection, "what answers at %s is no yr daemon (HTTP %d)", r.address, status)
	}
	return yr.E(op, said.Code, "the node at %s refuses: %s", r.address, said.Message)
}

// proof covers the certificate that this end sees, so that nobody in between can pass it on.
func (r *remote) proof(conn net.Conn, side string, nonces []byte) string {
	digest := sha256.Sum256(nil)
	if secured, ok := conn.(*tls.Conn); ok {
		digest = sha256.Sum256(secured.ConnectionState().PeerCertificates[0].Raw)
	}
	key, _ := hkdf.Key(sha256.New, []byte(r.token), nil, "yr driver proof 1", sha256.Size) // it fails only for a longer key
	mac := hmac.New(sha256.New, key)
	mac.Write(slices.Concat([]byte(side+"\x00"), nonces, digest[:]))
	return hex.EncodeToString(mac.Sum(nil))
}
