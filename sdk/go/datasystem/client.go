// Package datasystem keeps values under keys in the shared memory of the machines
// of a cluster.
//
// A program talks to the yr daemon of its own machine. Values of up to 4 KiB travel
// over its socket; larger ones are written into shared memory once, and read there
// by every process of the machine without a copy. Other machines fetch what is read
// there.
//
//	c, err := datasystem.Dial(ctx, datasystem.Options{Edition: "0.6"})
//	if err != nil { ... }
//	defer c.Close()
//
//	err = c.Set(ctx, "greeting", []byte("hello"), datasystem.TTL(time.Hour))
//	text, err := c.Get(ctx, "greeting")
//	if errors.Is(err, datasystem.ErrNotFound) { ... }
//
// Batches cost a fraction of as many single calls: [Client.SetMany], [Client.GetMany].
// [Client.GetMany] and [Client.View] return memory that others may be reading too:
// it must not be written to, and is let go of with Release.
//
// The client outlives a crash of the daemon: calls wait until it is back. Every call
// takes a context, whose deadline also bounds what the daemon does for it.
package datasystem

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"os"
	"sync/atomic"

	"yr/pkg/yr"
	"yr/sdk/go/session"
)

var (
	// ErrNotFound is the cause of an error about a key that has no value.
	ErrNotFound = errors.New("the key does not exist")
	// ErrExists is the cause of an error about a key that exists, of a write with [IfAbsent].
	ErrExists = errors.New("the key exists already")
	// ErrUnavailable is the cause of an error about a key whose nodes are unreachable. The call can be repeated.
	ErrUnavailable = errors.New("the key is unavailable")
	// ErrKeyLost is the cause of an error about a replicated key that may be lost with its nodes. See [Client.AcceptLoss].
	ErrKeyLost = errors.New("the key may be lost")
	// ErrClosed is the cause of every error after Close.
	ErrClosed = session.ErrClosed
)

// Error is what every call returns when it fails. Its Code is the public number of
// what went wrong; [yr.CodeOf] finds it in a wrapped error.
type Error = yr.Error

// Options say which daemon to talk to. The zero value is the one of this machine
// that was started last.
type Options struct {
	// Address, [https://]HOST:PORT, is any port of a daemon that speaks HTTP:
	// its bus port, or that of its data system.
	Address string
	// Socket is the path of the daemon's Unix socket; it wins over Address.
	Socket string
	// Tenant is whose keys are meant: the same key of two tenants is two keys. Empty: $DATASYSTEM_TENANT_ID, else the default one.
	Tenant string
	// Token of the cluster or of a tenant. A node of this machine needs none. Empty: $YR_TOKEN, else that of the login.
	Token string
	// Remote connects through the network, also to a node of this machine.
	Remote bool
	// TLS is used for the network, with a client's certificate for example. Nil: TLS is used for an https:// address.
	TLS *tls.Config
	// AccessKey and SecretKey admit the client to a node that has access keys. Empty:
	// DATASYSTEM_ACCESS_KEY and DATASYSTEM_SECRET_KEY. If the node has none, Dial logs a warning.
	AccessKey, SecretKey string
	// Edition, such as "0.6", chooses the client's defaults. Empty: $YR_EDITION, else the oldest edition.
	Edition string
}

// Client is one session with a node's daemon. All methods may be called
// by many goroutines at once; their requests travel together.
type Client struct {
	session *session.Session
	views   *views
	streams *streams
	callers callers
	warned  atomic.Bool // of a write mode without effect

	keyFlags uint8 // of the headers of KEY_SET and KEY_GET
}

// Dial opens a session. ctx bounds the opening only.
func Dial(ctx context.Context, o Options) (*Client, error) {
	hello := session.Hello(yr.RoleData, cmp.Or(o.Tenant, os.Getenv("DATASYSTEM_TENANT_ID")), o.Token)
	hello.AccessKey = cmp.Or(o.AccessKey, os.Getenv(yr.AccessKeyVariable))
	hello.SecretKey = []byte(cmp.Or(o.SecretKey, os.Getenv(yr.SecretKeyVariable)))
	if err := session.ChooseEdition(hello, o.Edition); err != nil {
		return nil, err
	}
	node, err := session.Find(ctx, session.Target{Address: o.Address, Socket: o.Socket, Remote: o.Remote, TLS: o.TLS}, hello)
	if err != nil {
		return nil, err
	}
	s := session.New(session.Options{Node: node, Hello: hello})
	c := Over(s)
	if err := s.Open(ctx); err != nil {
		return nil, err
	}
	if (hello.AccessKey != "" || len(hello.SecretKey) > 0) && !s.Welcome().GetChecksKeys() {
		slog.WarnContext(ctx, "the access key and secret key have no effect: the node checks none; start it with tenant_access_key and tenant_secret_key")
	}
	return c, nil
}

// Over makes the client of a session that is not open yet and belongs to somebody else, who
// opens and closes it: [yr/sdk/go/yr.Client.Data] is one.
func Over(s *session.Session) *Client {
	c := &Client{session: s}
	c.views, c.streams = newViews(c), newStreams(c)
	s.Joined(c.views.joined)
	s.Joined(c.streams.joined)
	return c
}

// Close ends the session. Calls that wait return an error; views stay good until
// they are released.
func (c *Client) Close() error {
	c.session.Close()
	return nil
}

// Node is the daemon that a client talks to.
type Node struct {
	Name    string
	Address string // IP
	Version string
	Memory  uint64 // bytes of shared memory that the node may use
}

// Node says whom the client talks to now.
func (c *Client) Node() Node {
	w := c.session.Welcome()
	return Node{Name: w.GetNode(), Address: w.GetNodeIp(), Version: w.GetServerVersion(), Memory: w.GetStoreCapacity()}
}
