package agent

import (
	"cmp"
	"context"
	"errors"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"yr/agent/fetch"
	"yr/master/client"
	"yr/pkg/peer"
	"yr/pkg/yr"
)

// Both sides of object transfers between nodes. A request is an object ID with one of these optional suffixes.
const (
	askOrRefer = "r" // followed by the reader's name; allows a referral to an earlier reader
	askCopy    = "c" // follows a referral; the node refers to itself until its copy is complete
)

const (
	// restartTimeout is how long a transfer waits for a daemon that is being restarted: the bytes
	// are still in its node's memory.
	restartTimeout = 15 * time.Second
	// restoreTimeout bounds how long another node's read waits for a disk here.
	restoreTimeout = 30 * time.Second
	// copyEvery is the keep-alive interval of a node that is still fetching its copy. The reader gives up after copySilence without a
	// keep-alive, or after copyTimeout in total.
	copyEvery   = 500 * time.Millisecond
	copySilence = 2 * time.Second
	copyTimeout = 5 * time.Minute
)

type allocator = func(size int64) ([]byte, error)

// Fetch reads an object from a node and follows a referral. If the referral fails, it reads from the original node.
func (o *others) Fetch(ctx context.Context, node yr.Node, id yr.ID, alloc allocator) error {
	err := o.fetchWithRetry(ctx, node, id.String()+askOrRefer+string(o.own), alloc)
	to, referred := errors.AsType[peer.Referral](err)
	if !referred {
		return err
	}
	if err = o.fetchCopy(ctx, to.Node, id, alloc); err == nil || yr.CodeOf(err) == yr.StoreFull { // this node's store
		return err
	}
	return o.fetchWithRetry(ctx, node, id.String(), alloc)
}

func (o *others) fetchWithRetry(ctx context.Context, node yr.Node, request string, alloc allocator) error {
	for until := time.Now().Add(restartTimeout); ; {
		err := o.fetchOnce(ctx, node, request, alloc) // it pauses between its own attempts
		if !errors.Is(err, peer.ErrNotReady) || time.Now().After(until) {
			return err
		}
	}
}

// fetchOnce fails with Unavailable if a node does not respond that is not known to be dead.
func (o *others) fetchOnce(ctx context.Context, node yr.Node, request string, alloc allocator) error {
	n, err := o.client.LocateNode(ctx, node)
	if errors.Is(err, client.ErrGone) {
		return yr.E("fetch "+request[:yr.IDLen], yr.Communication, "node %s was lost", node)
	}
	if err == nil {
		_, err = o.peers.Fetch(ctx, node, n.Address, []byte(request), alloc)
		if !errors.Is(err, peer.ErrNoResponse) {
			return err
		}
	}
	return &yr.Error{Op: "fetch " + request[:yr.IDLen], Code: yr.Unavailable, Msg: yr.Reason(err), Err: err}
}

// fetchCopy reads another reader's copy once the copy is complete.
func (o *others) fetchCopy(ctx context.Context, node yr.Node, id yr.ID, alloc allocator) error {
	for until := time.Now().Add(copyTimeout); ; {
		err := o.fetchCopyOnce(ctx, node, id, alloc)
		if _, coming := errors.AsType[peer.Referral](err); !coming || time.Now().After(until) {
			return err
		}
	}
}

// fetchCopyOnce uses a short timeout, because the original node also has the object.
func (o *others) fetchCopyOnce(ctx context.Context, node yr.Node, id yr.ID, alloc allocator) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var begun atomic.Bool
	defer time.AfterFunc(copySilence, func() {
		defer cancel()
		for _, lives := o.client.Node(node); lives && begun.Load(); _, lives = o.client.Node(node) {
			select {
			case <-ctx.Done():
				return
			case <-time.After(copyEvery):
			}
		}
	}).Stop()
	return o.fetchOnce(ctx, node, id.String()+askCopy, func(size int64) ([]byte, error) {
		begun.Store(true)
		return alloc(size)
	})
}

// Source serves bulk reads of objects.
func (a *Agent) Source(request []byte) (f *os.File, offset, length int64, release func(), err error) {
	cut := min(len(request), yr.IDLen)
	id, err := yr.ParseID(string(request[:cut]))
	if err != nil {
		return nil, 0, 0, nil, yr.Wrap("read object", yr.ParamInvalid, err)
	}
	how := string(request[cut:])
	if how == askCopy {
		return a.sourceOfCopy(id)
	}
	if tenant, ok := strings.CutPrefix(how, askTenant); ok {
		return nil, 0, 0, nil, cmp.Or[error](a.owners.Respond(id, yr.Tenant(tenant)), peer.Referral{Node: a.opt.Node})
	}
	reader, mayRefer := strings.CutPrefix(how, askOrRefer)
	if how != "" && !mayRefer {
		return nil, 0, 0, nil, yr.E("read object", yr.ParamInvalid, "node %s does not know the request %q", a.opt.Node, request)
	}
	ctx, cancel := context.WithTimeout(context.Background(), restoreTimeout)
	defer cancel()
	f, offset, length, letGo, err := closing(a.router.Bytes(ctx, id))
	if errors.Is(err, context.DeadlineExceeded) { // the reader asks again
		err = yr.E("read object "+id.String(), yr.Unavailable, "node %s is still waiting for its bytes", a.opt.Node)
	}
	if err != nil || !mayRefer || length < fetch.SharedFrom {
		return f, offset, length, letGo, err
	}
	if from := a.readers.Ask(id, yr.Node(reader)); from != "" {
		letGo()
		return nil, 0, 0, nil, peer.Referral{Node: from}
	}
	return f, offset, length, func() { a.readers.Sent(id); letGo() }, nil
}

func (a *Agent) sourceOfCopy(id yr.ID) (f *os.File, offset, length int64, release func(), err error) {
	ctx, cancel := context.WithTimeout(context.Background(), copyEvery)
	defer cancel()
	f, offset, length, release, err = closing(a.router.BytesOfCopy(ctx, id))
	if errors.Is(err, context.DeadlineExceeded) {
		err = peer.Referral{Node: a.opt.Node}
	}
	return f, offset, length, release, err
}

// closing makes release close the file, which pkg/peer does not do.
func closing(f *os.File, offset, length int64, release func(), err error) (*os.File, int64, int64, func(), error) {
	return f, offset, length, func() { _ = f.Close(); release() }, err
}
