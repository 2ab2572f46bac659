package actors

import (
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"time"

	"yr/pkg/durable"
	"yr/pkg/yr"
)

// storedMessage is a message in the records: a timer, a delayed message, a side effect, a topic message, or the start of a task.
type storedMessage struct {
	Message
	Every  time.Duration `json:"every,omitempty"` // the period of a timer
	From   string        `json:"from,omitempty"`  // the fan-out cursor: subscribers before this key have their copy
	Failed failure       `json:"failed,omitzero"`
}

// keyActor returns the actor in the message's key. A topic is represented as an actor without a system.
func (msg *storedMessage) keyActor() yr.Actor {
	if msg.published() {
		return yr.Actor{Name: msg.Topic}
	}
	return msg.To
}

// nextTick returns a timer's next message. Missed ticks are coalesced.
func (msg *storedMessage) nextTick() storedMessage {
	next := storedMessage{Message: msg.Message, Every: msg.Every}
	next.Identity = ""
	if time.Until(msg.Due) > clockTolerance { // Due was set by a clock that was ahead
		next.Due = time.Now().Add(msg.Every)
		return next
	}
	next.Due = msg.Due.Add(max(time.Since(msg.Due), 0).Truncate(msg.Every) + msg.Every)
	return next
}

// ack removes a stored message, in the same transaction as the state change that the message caused.
type ack struct {
	Key      string           `json:"key"`
	At       durable.Revision `json:"at"`
	NextTick []byte           `json:"again,omitempty"` // for a timer, the message that replaces this one
}

// writes returns nil for a direct call, which has no ack.
func (k *ack) writes() []durable.Write {
	if k == nil {
		return nil
	}
	return []durable.Write{{Key: k.Key, Value: k.NextTick, Delete: k.NextTick == nil}}
}

var (
	// errDelivered means that a stored message was already delivered, or was deleted with its actor.
	errDelivered = errors.New("the stored message is gone")
	// errRewritten means that another node changed a stored message. Its queue waits until the watch reports the change.
	errRewritten = yr.E("actors", yr.Communication, "another node has tried the stored message meanwhile")
)

// checkUnchanged fails if the stored message was deleted or rewritten. Direct calls always pass.
func (s *store) checkUnchanged(k *ack) error {
	if k == nil {
		return nil
	}
	_, err := s.getUnchanged(k.Key, k.At)
	return err
}

// getUnchanged reads a stored message, and fails unless it still has the given revision.
func (s *store) getUnchanged(key string, at durable.Revision) (durable.Record, error) {
	r, err := s.get(key)
	switch {
	case err != nil, r.Revision == at:
		return r, err
	case r.Revision == 0:
		return r, errDelivered
	}
	return r, errRewritten
}

// sealMessage encodes a message with the timestamp that orders its queue. A failed message keeps its position, unless it is a timer's tick.
func (s *store) sealMessage(key string, msg storedMessage) durable.Write {
	data, due := msg.Payload.Data, msg.Due
	msg.Payload.Data = nil
	if msg.Every > 0 && msg.Failed.Attempts > 0 {
		due = msg.retryAt()
	}
	return s.seal(key, due, msg, data)
}

func (s *store) readMessage(r durable.Record) (msg storedMessage, err error) {
	data, err := s.unseal(r, &msg)
	msg.Payload.Data = data
	return msg, err
}

// messageWrites validates messages, and returns the writes that store them.
func (a *Actors) messageWrites(messages ...Message) ([]durable.Write, error) {
	if len(messages) == 0 {
		return nil, nil
	}
	if len(messages) > MaxEffects {
		return nil, invalid("an action sent %d messages, and at most %d are possible; use a topic. The state is as before", len(messages), MaxEffects)
	}
	for i := range messages {
		if err := messages[i].check(); err != nil {
			return nil, err
		}
	}
	if err := a.outbox.admit(a.outbox.payerOf(&messages[0]), len(messages)); err != nil {
		return nil, err
	}
	return a.store.sealMessages(messages), nil
}

// sealMessages encodes messages under keys that preserve their order.
func (s *store) sealMessages(messages []Message) (writes []durable.Write) {
	batch := rand.Text()
	for i, m := range messages {
		writes = append(writes, s.sealInBatch(storedMessage{Message: m}, batch, i))
	}
	return writes
}

func (s *store) sealInBatch(msg storedMessage, batch string, index int) durable.Write {
	prefix := messagesPrefix
	if msg.Task != "" {
		prefix = taskStartsPrefix
	}
	return s.sealMessage(fmt.Sprintf("%s%s/%04d", key(prefix, msg.keyActor()), batch, index), msg)
}

// deliver makes one attempt to deliver a stored message. If it returns neither an error nor a retry time, the message has left its queue.
func (a *Actors) deliver(key string, at durable.Revision) (retryAt time.Time, _ error) {
	r, err := a.store.getUnchanged(key, at)
	if errors.Is(err, errDelivered) {
		return retryAt, nil
	} else if err != nil {
		return retryAt, err
	}
	msg, err := a.store.readMessage(r)
	switch {
	case err != nil:
		return retryAt, err
	case time.Now().Before(msg.retryAt()) && time.Until(msg.Failed.Time) <= clockTolerance: // a failure in the future means that a clock was ahead
		return msg.retryAt(), nil
	case msg.published():
		err = a.fanOut(&r, &msg)
	case msg.Task != "":
		if err = a.opt.StartTask(a.running, msg.Payload.Data); err == nil {
			_, err = a.store.swap(at, removal(key))
		}
	default:
		if msg.Identity == "" { // stored with the first failure, so it survives a change of the key
			msg.Identity = fmt.Sprintf("%x", sha256.Sum256(fmt.Append(nil, key, r.Created, msg.Due.UnixNano())))[:32]
		}
		err = a.deliverToActor(r, msg)
	}
	if err == nil || isTransient(err) {
		return retryAt, err
	}
	return a.recordFailure(r, msg, err)
}

// deliverToActor runs a stored message on its actor.
func (a *Actors) deliverToActor(r durable.Record, msg storedMessage) error {
	done := &ack{Key: r.Key, At: r.Revision}
	if msg.Every > 0 {
		done.NextTick = a.store.sealMessage(r.Key, msg.nextTick()).Value
	}
	resp, err := a.route(a.running, &request{Message: msg.Message, Ack: done})
	switch {
	case err == nil:
		a.finishAsync(&msg.Message, resp) // a member of version 0 leaves forwarding to the sender
	case msg.Every > 0 && (errors.Is(err, yr.InstanceNotFound) || errors.Is(err, yr.FunctionNotFound)): // the type no longer declares the timer
		_, err = a.store.swap(r.Revision, removal(r.Key))
	}
	return err
}

// fanOut copies a topic message to each subscription, in batches that fit a transaction. It updates r and msg as it progresses.
func (a *Actors) fanOut(r *durable.Record, msg *storedMessage) error {
	prefix := subscribers(msg.Topic)
	batch := max(1, min(200, durable.MaxTxnBytes/4/(msg.Payload.size()+1024)))
	for {
		page, err := a.store.page(prefix, msg.From, batch)
		if err != nil {
			return err
		}
		copies, err := a.copies(msg.Message, page.Records)
		if err != nil {
			return err
		}
		rest, next := removal(r.Key), *msg
		if page.More {
			next.From = page.Records[len(page.Records)-1].Key + "\x00"
			rest = a.store.sealMessage(r.Key, next)
		}
		result, err := a.store.swap(r.Revision, append([]durable.Write{rest}, a.store.sealMessages(copies)...)...)
		switch {
		case yr.CodeOf(err) == yr.ParamInvalid && batch > 1:
			batch /= 2
		case err != nil:
			return err
		case !result.OK:
			return errRewritten
		case !page.More:
			a.opt.Published(msg.Topic, msg.Payload)
			return nil
		default:
			r.Revision, *msg = result.Revision, next
		}
	}
}

// copies addresses a message to each subscriber. An action in the message overrides the subscribed actions.
func (a *Actors) copies(m Message, subscriptions []durable.Record) (all []Message, err error) {
	c := a.catalog.Load()
	for _, s := range subscriptions {
		if c.revision < s.Created {
			if c, err = a.refresh(); err != nil {
				return nil, err
			}
		}
		one := m
		one.To = actorOf(s.Key, subscribers(m.Topic))
		t := c.typeOf(one.To, string(s.Value), "")
		if t == nil {
			continue
		}
		actions, subscribed := t.Topics[m.Topic]
		if subscribed && m.Action != "" {
			actions = []string{m.Action}
		}
		for _, one.Action = range actions {
			all = append(all, one)
		}
	}
	return all, a.outbox.admit(a.outbox.payerOf(&m), len(all))
}
