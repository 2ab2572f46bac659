package streams

import (
	"bytes"

	"yr/pkg/wire"
)

// loopback is a node's Link to itself. Programs on the home of a replicated stream use it, so that their endpoints
// fail over in the same way as those on other nodes.
type loopback struct {
	n        *Node
	requests map[uint64]func(wire.Header, []byte, error)
	corr     uint64
}

func (l *loopback) Expect(onResponse func(wire.Header, []byte, error)) uint64 {
	l.corr++
	l.requests[l.corr] = onResponse
	return l.corr
}

func (l *loopback) Send(frame []byte) {
	frame = bytes.Clone(frame)
	l.n.host.Post(func() {
		if err := l.deliver(frame); err != nil {
			l.n.opt.Log.Error().Err(err).Msg("this node has sent itself an invalid frame about a stream")
		}
	})
}

func (l *loopback) deliver(frame []byte) error {
	h, body, _, err := wire.Next(frame)
	if err != nil {
		return err
	}
	if h.Type != wire.StreamDone && h.Type != wire.StreamBlocks {
		return l.n.self.Frame(h, body)
	}
	if onResponse := l.requests[h.Corr]; onResponse != nil {
		delete(l.requests, h.Corr)
		onResponse(h, body, nil)
	}
	return nil
}
