package gateway_test

import (
	"bufio"
	"crypto/hkdf"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/gateway"
)

// stranger is a connection of a driver that wants to open a session.
type stranger struct {
	t *testing.T
	net.Conn
	r *bufio.Reader
}

func knock(t *testing.T, f *fixture) *stranger {
	t.Helper()
	conn, err := net.Dial("tcp", f.host)
	require.NoError(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	require.NoError(t, conn.SetDeadline(time.Now().Add(10*time.Second)))
	return &stranger{t, conn, bufio.NewReader(conn)}
}

var nonce = strings.Repeat("ab", 32)

// ask sends the request for a session and returns the answer and its text.
func (s *stranger) ask(headers ...string) (*http.Response, string) {
	s.t.Helper()
	_, err := fmt.Fprintf(s, "GET /yr/v1/session HTTP/1.1\r\nHost: x\r\nConnection: Upgrade\r\nUpgrade: yr-line\r\nYr-Nonce: %s\r\n%s\r\n",
		nonce, strings.Join(append(headers, ""), "\r\n"))
	require.NoError(s.t, err)
	answer, err := http.ReadResponse(s.r, nil)
	require.NoError(s.t, err)
	if answer.StatusCode == http.StatusSwitchingProtocols {
		return answer, ""
	}
	text, err := io.ReadAll(answer.Body)
	require.NoError(s.t, err)
	return answer, string(text)
}

// proof is computed as docs/http.md says.
func proof(t *testing.T, token, side, node string) string {
	t.Helper()
	key, err := hkdf.Key(sha256.New, []byte(token), nil, "yr driver proof 1", 32)
	require.NoError(t, err)
	ours, err := hex.DecodeString(nonce)
	require.NoError(t, err)
	theirs, err := hex.DecodeString(node)
	require.NoError(t, err)
	m := hmac.New(sha256.New, key)
	none := sha256.Sum256(nil)
	for _, part := range [][]byte{[]byte(side + "\x00"), ours, theirs, none[:]} {
		m.Write(part)
	}
	return hex.EncodeToString(m.Sum(nil))
}

func challenge(t *testing.T, answer *http.Response) string {
	t.Helper()
	_, value, ok := strings.Cut(answer.Header.Get("WWW-Authenticate"), `Yr-Proof nonce="`)
	require.True(t, ok, "headers: %v", answer.Header)
	return strings.TrimSuffix(value, `"`)
}

func withSessions(sessions chan<- net.Conn) func(*gateway.Options) {
	return func(o *gateway.Options) { o.Sessions = func(c net.Conn) { sessions <- c } }
}

func TestADriverThatKnowsTheTokenOpensASession(t *testing.T) {
	sessions := make(chan net.Conn, 1)
	f := open(t, withSessions(sessions))
	s := knock(t, f)
	answer, text := s.ask()
	require.Equal(t, http.StatusUnauthorized, answer.StatusCode)
	require.Contains(t, text, "/data/token")
	node := challenge(t, answer)
	answer, text = s.ask("Authorization: Yr-Proof " + proof(t, token, "yr driver", node))
	require.Equal(t, http.StatusSwitchingProtocols, answer.StatusCode, text)
	require.Equal(t, proof(t, token, "yr node", node), answer.Header.Get("Yr-Proof"), "the node proves itself too")
	conn := <-sessions
	defer conn.Close()
	_, err := conn.Write([]byte("hello"))
	require.NoError(t, err)
	got := make([]byte, 5)
	_, err = io.ReadFull(s.r, got)
	require.NoError(t, err)
	require.Equal(t, "hello", string(got))
}

func TestNobodyElseDoes(t *testing.T) {
	sessions := make(chan net.Conn, 1)
	f := open(t, withSessions(sessions))
	for _, c := range []struct {
		name  string
		proof func(node string) string
	}{
		{"another token", func(node string) string { return "Yr-Proof " + proof(t, "other", "yr driver", node) }},
		{"the node's own proof, sent back", func(node string) string { return "Yr-Proof " + proof(t, token, "yr node", node) }},
		{"a proof for another challenge", func(string) string { return "Yr-Proof " + proof(t, token, "yr driver", nonce) }},
		{"the token itself", func(string) string { return "Bearer " + token }},
		{"nonsense", func(string) string { return "Yr-Proof xyz" }},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := knock(t, f)
			answer, _ := s.ask()
			answer, _ = s.ask("Authorization: " + c.proof(challenge(t, answer)))
			require.Equal(t, http.StatusUnauthorized, answer.StatusCode)
		})
	}
	t.Run("a proof used twice", func(t *testing.T) {
		s := knock(t, f)
		answer, _ := s.ask()
		first := challenge(t, answer)
		answer, _ = s.ask("Authorization: Yr-Proof 00")
		require.NotEqual(t, first, challenge(t, answer), "a challenge is good for one answer")
		answer, _ = s.ask("Authorization: Yr-Proof " + proof(t, token, "yr driver", first))
		require.Equal(t, http.StatusUnauthorized, answer.StatusCode)
	})
	require.Empty(t, sessions)
}

func TestAnInsecureGatewayAsksDriversForNothing(t *testing.T) {
	sessions := make(chan net.Conn, 1)
	f := open(t, func(o *gateway.Options) { withSessions(sessions)(o); o.Insecure = true })
	answer, text := knock(t, f).ask()
	require.Equal(t, http.StatusSwitchingProtocols, answer.StatusCode, text)
	_ = (<-sessions).Close()
}

func TestSessionsNeedTheirProtocol(t *testing.T) {
	f := open(t, withSessions(make(chan net.Conn, 1)))
	answer, text := f.get(t, http.MethodGet, "/yr/v1/session")
	require.Equal(t, http.StatusUpgradeRequired, answer.StatusCode)
	require.Contains(t, text, "Upgrade: yr-line")
}

func TestCapabilitiesNeedNoToken(t *testing.T) {
	f := open(t, nil)
	answer, text := f.get(t, http.MethodGet, "/serverless/v1/capabilities")
	require.Equal(t, http.StatusOK, answer.StatusCode)
	require.JSONEq(t, `{"dataSystem":{"dataSystemDeployed":true,"bypassDataSystem":false}}`, text)
}
