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

// Bytes of objects between nodes, both ends. A request is the object's ID, which asks for the bytes, and may go on with
// one of these. Nodes of d82a33a refuse those as ParamInvalid, and are asked again without.
const (
	askOrRefer = "r" // and the reader's name: the bytes, or a referral to a node that has asked before
	askCopy    = "c" // of that node: the bytes of its copy, or a referral to itself while that is on its way
)

const (
	// restartPatience is how long a transfer waits for a daemon that is being restarted: the bytes
	// are still in its node's memory.
	restartPatience = 15 * time.Second
	// bytesPatience bounds how long another node's read waits for a disk here.
	bytesPatience = 30 * time.Second
	// copyEvery is how often a node whose copy is on its way says so. After copySilence without a word it is given up,
	// and after copyPatience in any case.
	copyEvery    = 500 * time.Millisecond
	copySilence  = 2 * time.Second
	copyPatience = 5 * time.Minute
)

type roomFor = func(size int64) ([]byte, error)

// Fetch follows a referral. Whatever goes wrong there, the node that has the object is asked again, and sends it itself.
func (o *others) Fetch(ctx context.Context, node yr.Node, id yr.ID, room roomFor) error {
	err := o.fetchPatiently(ctx, node, id.String()+askOrRefer+string(o.own), room)
	if to, referred := errors.AsType[peer.Referral](err); referred {
		if err = o.fetchCopy(ctx, to.Node, id, room); err == nil || yr.CodeOf(err) == yr.StoreFull { // this node's store
			return err
		}
	} else if yr.CodeOf(err) != yr.ParamInvalid {
		return err
	}
	return o.fetchPatiently(ctx, node, id.String(), room)
}

func (o *others) fetchPatiently(ctx context.Context, node yr.Node, request string, room roomFor) error {
	for until := time.Now().Add(restartPatience); ; {
		err := o.fetchOnce(ctx, node, request, room) // it pauses between its own attempts
		if !errors.Is(err, peer.ErrNotReady) || time.Now().After(until) {
			return err
		}
	}
}

func (o *others) fetchOnce(ctx context.Context, node yr.Node, request string, room roomFor) error {
	n, err := o.client.LocateNode(ctx, node)
	if errors.Is(err, client.ErrGone) {
		return yr.E("fetch "+request[:yr.IDLen], yr.Communication, "node %s was lost", node)
	}
	if err == nil {
		_, err = o.peers.Fetch(ctx, node, n.Address, []byte(request), room)
	}
	return err
}

// fetchCopy reads another reader's copy, as soon as that has it.
func (o *others) fetchCopy(ctx context.Context, node yr.Node, id yr.ID, room roomFor) error {
	for until := time.Now().Add(copyPatience); ; {
		err := o.fetchCopyOnce(ctx, node, id, room)
		if _, coming := errors.AsType[peer.Referral](err); !coming || time.Now().After(until) {
			return err
		}
	}
}

// fetchCopyOnce has little patience with a node that is silent or dead, since the object can be had elsewhere.
func (o *others) fetchCopyOnce(ctx context.Context, node yr.Node, id yr.ID, room roomFor) error {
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
		return room(size)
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
	if tenant, ok := strings.CutPrefix(how, askTenant); ok && a.prefixes != nil {
		return nil, 0, 0, nil, cmp.Or[error](a.prefixes.Check(id, yr.Tenant(tenant)), peer.Referral{Node: a.opt.Node})
	}
	reader, mayRefer := strings.CutPrefix(how, askOrRefer)
	if how != "" && !mayRefer {
		return nil, 0, 0, nil, yr.E("read object", yr.ParamInvalid, "node %s does not know the request %q", a.opt.Node, request)
	}
	ctx, cancel := context.WithTimeout(context.Background(), bytesPatience)
	defer cancel()
	f, offset, length, letGo, err := closing(a.router.Bytes(ctx, id))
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

// closing has release close the file too, which pkg/peer leaves to its Source.
func closing(f *os.File, offset, length int64, release func(), err error) (*os.File, int64, int64, func(), error) {
	return f, offset, length, func() { _ = f.Close(); release() }, err
}
