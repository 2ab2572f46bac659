package session

// Choosing between the socket of a node on this machine and the network.

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"os"
	"runtime"

	"yr/pkg/discovery"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// Target is what a program's options say about its node. See the Options of yr/sdk/go/yr.
type Target struct {
	Address, Socket string
	Remote          bool
	TLS             *tls.Config
	MayStart        bool // a temporary cluster, if no node is named and this machine has none
}

// Find returns the way to a node, and completes or removes the credentials in hello accordingly.
func Find(ctx context.Context, t Target, hello *wirepb.Hello) (Node, error) {
	hello.AmbientToken = cmp.Or(os.Getenv("YR_TOKEN"), os.Getenv("YR_JWT_TOKEN"))
	isInsideWorker := t.Address == "" && os.Getenv("YR_AGENT_SOCKET") != ""
	if t.Socket != "" || isInsideWorker {
		return &Local{Socket: t.Socket}, nil
	}
	login, err := discovery.Resolve(t.Address)
	if err != nil {
		return nil, err
	}
	scheme, address := discovery.SplitScheme(login.Address)
	token := cmp.Or(hello.GetToken(), login.Token)
	isRemote := t.Remote || runtime.GOOS != "linux"
	if isRemote && address == "" {
		return nil, yr.E(op, yr.InitConnection, "no node is named; run `yr login`, or set Options.Address")
	}
	if !isRemote && address != "" && !isContainersLoopback(address) {
		ctx, cancel := context.WithTimeout(ctx, helloTimeout)
		defer cancel()
		_, err := askEndpoint(ctx, address)
		isRemote = errors.Is(err, errElsewhere) || errors.Is(err, errNotAdmitted) && token != ""
		if err != nil && !isRemote {
			return nil, err
		}
	}
	if !isRemote {
		if t.Address == "" {
			hello.Token = token
		}
		if address == "" && t.MayStart && token == "" {
			return localOrTemporary(ctx)
		}
		return &Local{Address: address}, nil
	}
	hello.Apart = true
	hello.Token, hello.AmbientToken, hello.AccessKey, hello.SecretKey = "", "", "", nil // no secret crosses the network
	node := &remote{address: address, token: token, tls: t.TLS}
	if t.TLS == nil && (scheme == "https" || scheme == "" && login.CA != "") {
		node.tls, err = defaultTLS(login.CA, token)
	}
	return node, err
}

// defaultTLS trusts the authority in a file. Without one it relies on the token, or else on the system's authorities.
func defaultTLS(authorityFile, token string) (*tls.Config, error) {
	if authorityFile == "" {
		return &tls.Config{InsecureSkipVerify: token != ""}, nil //nolint:gosec // the node's proof covers its certificate
	}
	text, err := os.ReadFile(authorityFile)
	roots := x509.NewCertPool()
	if err != nil || !roots.AppendCertsFromPEM(text) {
		return nil, yr.E(op, yr.ParamInvalid, "%s is unreadable or has no certificate; name the authority's PEM file", authorityFile)
	}
	return &tls.Config{RootCAs: roots}, nil
}
