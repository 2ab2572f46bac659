package keys

// The frames of other nodes. Each waits until this node has the map with which it was sent.

import (
	"yr/pkg/wire"
	"yr/pkg/yr"
)

// Frame takes a frame of another node.
func (n *Node) Frame(from yr.Node, h wire.Header, body []byte) error {
	n.turn()
	p := n.peer(from)
	version, items, err := wire.HomeMap(body)
	if err == nil {
		err = check(h.Type, body, items)
	}
	if err != nil {
		return err
	}
	if version > n.seats.version() || len(p.early) > 0 {
		p.early = append(p.early, parcel{h, append([]byte(nil), body...)})
		return nil
	}
	n.handle(p, h, version, body, items)
	n.settle()
	return nil
}

// openParcels handles the frames that have waited for this map.
func (n *Node) openParcels() {
	for _, p := range n.seats.known {
		for len(p.early) > 0 {
			h, body := p.early[0].Header, p.early[0].body
			version, items, _ := wire.HomeMap(body)
			if version > n.seats.version() {
				break
			}
			p.early = p.early[1:]
			n.handle(p, h, version, body, items)
			n.settle()
		}
	}
}

// check verifies all items of a frame, so that nothing is done because of half of one.
func check(t wire.Type, body, items []byte) (err error) {
	switch t { //nolint:exhaustive // the others have no head of their own
	case wire.KeyHomeAsk:
		_, items, err = wire.DecodeHomeAsk(body)
	case wire.KeyHomeAnswer:
		_, items, err = wire.DecodeHomeAnswer(body)
	}
	for len(items) > 0 && err == nil {
		var i wire.KeyItem
		items, err = wire.NextKeyItem(items, &i)
	}
	return err
}

func (n *Node) handle(p *peer, h wire.Header, version uint64, body, items []byte) {
	if version < p.validFrom {
		return
	}
	switch h.Type { //nolint:exhaustive // no other frame is given to Frame
	case wire.KeyHomeAsk:
		ask, items, _ := wire.DecodeHomeAsk(body)
		n.admit(&asked{HomeAsk: ask, from: p, number: h.Corr, items: append([]byte(nil), items...), at: n.now, epoch: p.epoch})
	case wire.KeyHomeAnswer:
		count, items, _ := wire.DecodeHomeAnswer(body)
		n.asking.answered(p, h.Corr, count, items)
	case wire.KeyCopy:
		if h.Flags&1 != 0 {
			p.deaf, p.heard = false, h.Corr-1
		}
		n.replicas.learn(p, h.Corr, version, items)
	case wire.KeyRestore:
		if h.Flags&restoreResponse != 0 {
			n.handleRestored(p, version, items)
		} else {
			n.replicas.handleRestore(p, items)
		}
	case wire.KeyHolder:
		n.handleHolder(p, h.Flags, h.Corr, items)
	case wire.KeyLease:
		n.handleLease(p, h, version)
	case wire.KeyCopied:
		if h.Flags&copiedFailed != 0 {
			n.replicas.handleRejection(p)
		}
		n.replicas.copied(p, h.Corr, h.Flags&1 != 0)
	case wire.KeyStopped:
		n.stoppedBy(p, version, items)
	case wire.KeyStale:
		switch {
		case h.Flags&staleSave != 0:
			n.handleSaveRequest(items)
		case h.Flags&staleSearch != 0 && n.values != nil:
			n.handleSearch(p, h.Corr, items)
		default:
			n.hot.forgetLent(p, h.Corr, items)
		}
	case wire.KeyForgotten:
		n.leases.recalledBy(h.Corr)
		n.endSearch(h.Corr, items)
	case wire.KeyDrop:
		if h.Flags&dropLost != 0 {
			n.countLoss(&n.losses.Values, h.Corr)
		}
		n.letGo(items)
	}
}
