package actors

import (
	"crypto/rand"
	"errors"
	"fmt"
	"time"

	"yr/pkg/durable"
	"yr/pkg/yr"
)

// letter is a message that waits in the records: a timer, a delayed one, a side effect, or one of a topic.
type letter struct {
	Message
	Every time.Duration `json:"every,omitempty"` // of a timer
	From  string        `json:"from,omitempty"`  // subscribers before this key have their copy
}

// receipt is the write that ends a letter. It is made together with the state that the letter led to.
type receipt struct {
	Key   string           `json:"key"`
	At    durable.Revision `json:"at"`
	Again []byte           `json:"again,omitempty"` // a timer's next letter
}

func (r *receipt) write() durable.Write {
	return durable.Write{Key: r.Key, Value: r.Again, Delete: r.Again == nil}
}

// errDelivered: a letter has had its turn, or went with its actor.
var errDelivered = errors.New("the letter is gone")

// stillThere is nil of a request that is no letter.
func (s *store) stillThere(r *receipt) error {
	if r == nil {
		return nil
	}
	stored, err := s.get(r.Key)
	if err == nil && stored.Revision != r.At {
		return errDelivered
	}
	return err
}

func (s *store) sealLetter(key string, l letter) durable.Write {
	data := l.Payload.Data
	l.Payload.Data = nil
	return s.seal(key, l.Due, l, data)
}

func (s *store) readLetter(r durable.Record) (l letter, err error) {
	data, err := s.unseal(r, &l)
	l.Payload.Data = data
	return l, err
}

// letters are the writes that store messages.
func (a *Actors) letters(messages ...Message) ([]durable.Write, error) {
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
	if err := a.post.admit(len(messages)); err != nil {
		return nil, err
	}
	return a.store.sealLetters(messages), nil
}

// sealLetters gives messages keys in their order. A topic is addressed like an actor without a system.
func (s *store) sealLetters(messages []Message) (writes []durable.Write) {
	batch := rand.Text()
	for i, m := range messages {
		to := m.To
		if m.published() {
			to.Name = m.Topic
		}
		writes = append(writes, s.sealLetter(fmt.Sprintf("%s%s/%04d", key(lettersPrefix, to), batch, i), letter{Message: m}))
	}
	return writes
}

// deliver returns nil when the letter that was written at a revision is gone.
func (a *Actors) deliver(key string, at durable.Revision) error {
	r, err := a.store.get(key)
	if err != nil || r.Revision != at {
		return err
	}
	l, err := a.store.readLetter(r)
	if err != nil {
		return err
	}
	if l.published() {
		return a.fanOut(key, at, l)
	}
	done := &receipt{Key: key, At: at}
	if next := l; l.Every > 0 {
		next.Due = l.Due.Add(max(time.Since(l.Due), 0).Truncate(l.Every) + l.Every) // ticks that were missed are one
		done.Again = a.store.sealLetter(key, next).Value
	}
	answer, err := a.route(a.running, &request{Message: l.Message, Receipt: done})
	switch yr.CodeOf(err) {
	case yr.OK:
	case yr.InstanceNotFound, yr.FunctionNotFound:
		done.Again = nil
		fallthrough
	case yr.UserException, yr.WorkerLost, yr.DeadlineExceeded, yr.FrameMalformed, yr.ParamInvalid, yr.StoreFull: // it has had its turn
		if _, err := a.store.swap(at, done.write()); err != nil {
			return err
		}
	default:
		return err
	}
	answer.err = err
	a.finish(&l.Message, answer)
	return nil
}

// fanOut turns a topic's letter into one for each subscription, as many at a time as a transaction takes.
func (a *Actors) fanOut(key string, at durable.Revision, l letter) error {
	prefix := subscribers(l.Topic)
	batch := max(1, min(200, durable.MaxTxnBytes/4/(len(l.Payload.Data)+1024)))
	for {
		page, err := a.store.page(prefix, l.From, batch)
		if err != nil {
			return err
		}
		copies, err := a.copies(l.Message, page.Records)
		if err != nil {
			return err
		}
		rest, next := removal(key), l
		if page.More {
			next.From = page.Records[len(page.Records)-1].Key + "\x00"
			rest = a.store.sealLetter(key, next)
		}
		result, err := a.store.swap(at, append([]durable.Write{rest}, a.store.sealLetters(copies)...)...)
		switch {
		case yr.CodeOf(err) == yr.ParamInvalid && batch > 1:
			batch /= 2
		case yr.CodeOf(err) == yr.ParamInvalid: // it never will fit, and must not hold up its topic
			a.finish(&l.Message, reply{err: err})
			return a.store.write(removal(key))
		case err != nil || !result.OK:
			return err
		case !page.More:
			a.opt.Published(l.Topic, l.Payload)
			return nil
		default:
			at, l = result.Revision, next
		}
	}
}

// copies addresses a message to subscribers. An action that it names wins over theirs.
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
	return all, a.post.admit(len(all))
}
