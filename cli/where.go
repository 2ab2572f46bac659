package cli

// Chooses the node that a command asks, and the token for it.

import (
	"cmp"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"yr/gateway/client"
	"yr/pkg/config"
	"yr/pkg/discovery"
	"yr/pkg/session"
	"yr/pkg/textfile"
	"yr/pkg/tokens"
	"yr/pkg/yr"
)

// Where says which daemon a command is about: that of a session on this machine,
// or one at an address.
type Where struct {
	Prefix string // --log-dir-prefix
	File   string // -f: a session.json; wins over Prefix

	Address   string         // host:port of any node; wins over both
	Token     string         // of the cluster, for Address; empty: of TokenFile, or of Config
	TokenFile string         // holds it
	CA        string         // a file with an authority to trust; an address without a scheme then uses TLS
	Config    *config.Config // the token and the certificates of this machine
	Warnings  *Output        // is told when the token is sent unencrypted; may be nil

	Own bool // the command ends the session, so it must be this user's
}

// Ask returns a client of the daemon. The caller closes it.
func (w Where) Ask() (*client.Client, error) {
	if w.Address == "" {
		socket, err := w.apiSocket()
		if err != nil {
			return nil, err
		}
		if token := cmp.Or(w.Token, os.Getenv("YR_TOKEN")); tokens.Is(token) { // it reduces the local user's rights
			return client.Unix(socket).As(token), nil
		}
		return client.Unix(socket), nil
	}
	address, err := nodeAddress(w.Address)
	if err != nil {
		return nil, err
	}
	token := w.Token
	if token == "" && w.TokenFile != "" {
		if token, err = ReadToken(w.TokenFile); err != nil {
			return nil, err
		}
	}
	var s config.Settings
	if w.Config != nil {
		if s, err = w.Config.Settings(); err != nil {
			return nil, err
		}
	}
	token = cmp.Or(token, s.Token)
	secure, err := w.chooseTLS(address, token, s.TLS)
	if err != nil {
		return nil, err
	}
	if secure == nil {
		WarnOfPlainToken(w.Warnings, address, token)
		return client.TCP(address, token), nil
	}
	return client.TLS(address, token, secure), nil
}

// apiSocket returns the socket of the node's API. In a tenant's worker that is the tenant's, unless w names another node.
func (w Where) apiSocket() (string, error) {
	if w.AsWorker() {
		own, _ := discovery.TenantSocket()
		return filepath.Join(filepath.Dir(own), "api.sock"), nil
	}
	f, err := w.FindAlive()
	if err != nil {
		return "", err
	}
	return f.APISocket, nil
}

// AsWorker reports whether the command runs in a tenant's worker, and asks that worker's node.
func (w Where) AsWorker() bool {
	_, replaced := discovery.TenantSocket()
	if replaced == "" || w.Address != "" {
		return false
	}
	f, err := w.Find() // a protected worker cannot read its node's session
	namesSession := w.File != "" || w.Prefix != discovery.CurrentPrefix()
	return err != nil || !namesSession || f.Socket == replaced
}

// ClusterToken is the token of the cluster that is asked, or a word in its place
// where this user may not read it.
func (w Where) ClusterToken() string {
	if w.Address != "" {
		return cmp.Or(w.Token, "TOKEN")
	}
	f, err := w.Find()
	if err != nil {
		return "TOKEN"
	}
	return readToken(f)
}

// nodeAddress reads --address, [SCHEME://]HOST[:PORT]. Every node answers on its bus port.
func nodeAddress(text string) (string, error) {
	_, text = discovery.SplitScheme(text)
	if _, port, err := net.SplitHostPort(text); err == nil {
		if _, err := strconv.ParseUint(port, 10, 16); err == nil {
			return text, nil
		}
	}
	host := strings.Trim(text, "[]")
	if host == "" || strings.ContainsAny(host, "/ ") || (strings.Contains(host, ":") && net.ParseIP(host) == nil) {
		return "", yr.E("ask a node", yr.ParamInvalid, "--address %.80q is not HOST or HOST:PORT", text)
	}
	return net.JoinHostPort(host, strconv.Itoa(defaultBusPort)), nil
}

// defaultBusPort is where a node answers unless it was told otherwise.
const defaultBusPort = 22773

// ReadToken reads a token from a file; spaces around it do not count.
func ReadToken(path string) (string, error) {
	text, err := readSmall(path)
	if err == nil {
		text, err = textfile.Decode(path, text)
	}
	if err != nil {
		return "", yr.E("read token", yr.ParamInvalid, "%v", err)
	}
	token := strings.TrimSpace(string(text))
	if token == "" {
		return "", yr.E("read token", yr.ParamInvalid, "%s is empty", path)
	}
	return token, nil
}

// readSmall reads a file that a person wrote.
func readSmall(path string) ([]byte, error) { return textfile.ReadRaw(path, textfile.MaxShortBytes) }

// readToken returns the cluster token, or how to get it if this user may not read it.
func readToken(f *session.File) string {
	token, err := os.ReadFile(tokenFile(f))
	if err != nil {
		return "TOKEN"
	}
	return strings.TrimSpace(string(token))
}

func tokenFile(f *session.File) string { return filepath.Join(f.DataDir, "token") }

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}
