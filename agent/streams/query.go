package streams

// Requests about a stream by its name: counting its endpoints, and deleting it or one of its subscriptions.

import (
	"context"

	"yr/pkg/wire"
	"yr/pkg/yr"
	"yr/stream"
)

// query is a STREAM_ASK.
type query struct {
	what         uint8
	key          stream.Key
	subscription string  // see wire.NamesSubscription
	from         yr.Node // where the program runs
}

func (c *Client) ask(corr uint64, body []byte) error {
	what, name, tail, err := wire.DecodeStreamAsk(body)
	q := query{what: what, from: c.Node()}
	if err == nil && wire.NamesSubscription(what) {
		q.subscription, tail, err = wire.DecodeSubscription(tail)
	}
	if err != nil {
		return err
	}
	if q.key, err = c.key(name, tail); err != nil {
		return err
	}
	c.n.query(q, maxClaims, func(number uint64, err error) {
		if !c.closed {
			c.Done(corr, number, err)
		}
	})
	return nil
}

// Remove deletes a stream that nobody has open, wherever it lives. then runs in a turn, now or later.
func (n *Node) Remove(key stream.Key, then func(err error)) {
	n.query(query{what: wire.AskDelete, key: key, from: n.opt.Node}, maxClaims, func(_ uint64, err error) { then(err) })
}

// RemoveSubscription is Remove for a subscription that has no consumer.
func (n *Node) RemoveSubscription(key stream.Key, name string, then func(err error)) {
	n.query(query{what: wire.AskUnsubscribe, key: key, subscription: name}, maxClaims, func(_ uint64, err error) { then(err) })
}

// query has the stream's home answer q.
func (n *Node) query(q query, tries int, then func(number uint64, err error)) {
	n.home(q.key, false, false, func(p *Peer, err error) {
		retryAt := func(home *Peer) func(uint64, error) {
			return func(number uint64, err error) {
				if home.worthLookingUp(err) && tries > 1 {
					n.query(q, tries-1, then)
					return
				}
				then(number, err)
			}
		}
		switch {
		case q.what == wire.AskDelete && yr.CodeOf(err) == yr.StreamWorkerLost:
			n.host.Background(q.key.Tenant, func(ctx context.Context) func() {
				err := n.deleteAbandoned(ctx, q.key)
				return func() { then(0, err) }
			})
		case err != nil:
			then(0, err)
		case p == nil:
			n.answer(q, retryAt(n.self))
		default:
			p.ask(q, retryAt(p))
		}
	})
}

func (n *Node) answer(q query, then func(number uint64, err error)) {
	var err error
	switch q.what {
	case wire.AskProducers:
		then(uint64(n.Producers(q.key)), nil) //nolint:gosec // a count
		return
	case wire.AskConsumers:
		then(uint64(n.Consumers(q.key)), nil) //nolint:gosec // a count
		return
	case wire.AskLag:
		then(n.Lag(q.key, q.subscription))
		return
	case wire.AskID:
		then(n.ID(q.key))
		return
	case wire.AskDelete:
		err = n.Delete(q.key, q.from)
	case wire.AskUnsubscribe:
		err = n.Unsubscribe(q.key, q.subscription)
	default:
		err = yr.E("ask about a stream", yr.ParamInvalid, "there is no question %d", q.what)
	}
	if err != nil {
		then(0, err)
		return
	}
	n.whenStored(q.key, func(err error) { then(0, err) })
}

// whenStored calls then when the latest change to a replicated stream is committed, which may be its deletion.
// For other streams it calls then at once.
func (n *Node) whenStored(k stream.Key, then func(error)) {
	if waiting, changing := n.changing[k]; changing {
		n.changing[k] = append(waiting, then)
		return
	}
	n.AfterCommit(k, then)
	n.wake()
}
