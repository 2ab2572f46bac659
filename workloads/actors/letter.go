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

// letter is a message that waits in the records: a timer, a delayed one, a side effect, one of a topic, or the start of a task.
type letter struct {
	Message
	Every  time.Duration `json:"every,omitempty"` // of a timer
	From   string        `json:"from,omitempty"`  // subscribers before this key have their copy
	Failed failure       `json:"failed,omitzero"`
}

// filedUnder is the actor in a letter's key. A topic is there as an actor without a system.
func (l *letter) filedUnder() yr.Actor {
	if l.published() {
		return yr.Actor{Name: l.Topic}
	}
	return l.To
}

// nextTick is the letter that follows a timer's. Ticks that were missed are one.
func (l *letter) nextTick() letter {
	next := letter{Message: l.Message, Every: l.Every}
	if next.Identity = ""; time.Until(l.Due) > clockTolerance { // a clock that was ahead has stored it
		next.Due = time.Now().Add(l.Every)
		return next
	}
	next.Due = l.Due.Add(max(time.Since(l.Due), 0).Truncate(l.Every) + l.Every)
	return next
}

// ack is the write that ends a letter. It is made together with the state that the letter led to.
type ack struct {
	Key   string           `json:"key"`
	At    durable.Revision `json:"at"`
	Again []byte           `json:"again,omitempty"` // a timer's next letter
}

// writes are none for a request that is no letter.
func (k *ack) writes() []durable.Write {
	if k == nil {
		return nil
	}
	return []durable.Write{{Key: k.Key, Value: k.Again, Delete: k.Again == nil}}
}

var (
	// errDelivered: a letter has had its turn, or went with its actor.
	errDelivered = errors.New("the letter is gone")
	// errRewritten: it is there, and those behind it wait until the watch has told of its new form.
	errRewritten = yr.E("actors", yr.Communication, "another node has tried the stored message meanwhile")
)

// stillThere is nil of a request that is no letter.
func (s *store) stillThere(k *ack) error {
	if k == nil {
		return nil
	}
	_, err := s.unchanged(k.Key, k.At)
	return err
}

// unchanged reads the record of a letter that was written at a revision.
func (s *store) unchanged(key string, at durable.Revision) (durable.Record, error) {
	r, err := s.get(key)
	switch {
	case err != nil, r.Revision == at:
		return r, err
	case r.Revision == 0:
		return r, errDelivered
	}
	return r, errRewritten
}

// sealLetter stamps a letter with its place in its lane. One that has failed keeps that, unless it is a tick.
func (s *store) sealLetter(key string, l letter) durable.Write {
	data, place := l.Payload.Data, l.Due
	if l.Payload.Data = nil; l.Every > 0 && l.Failed.Attempts > 0 {
		place = l.retryAt()
	}
	return s.seal(key, place, l, data)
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

// sealLetters gives messages keys in their order.
func (s *store) sealLetters(messages []Message) (writes []durable.Write) {
	batch := rand.Text()
	for i, m := range messages {
		writes = append(writes, s.sealInBatch(letter{Message: m}, batch, i))
	}
	return writes
}

func (s *store) sealInBatch(l letter, batch string, index int) durable.Write {
	prefix := lettersPrefix
	if l.Task != "" {
		prefix = startsPrefix
	}
	return s.sealLetter(fmt.Sprintf("%s%s/%04d", key(prefix, l.filedUnder()), batch, index), l)
}

// deliver tries the letter that was written at a revision. Without an error and a time to come again, it is gone.
func (a *Actors) deliver(key string, at durable.Revision) (again time.Time, _ error) {
	r, err := a.store.unchanged(key, at)
	if errors.Is(err, errDelivered) {
		return again, nil
	} else if err != nil {
		return again, err
	}
	l, err := a.store.readLetter(r)
	switch {
	case err != nil:
		return again, err
	case time.Now().Before(l.retryAt()) && time.Until(l.Failed.Time) <= clockTolerance: // or a clock was ahead at the failure
		return l.retryAt(), nil
	case l.published():
		err = a.fanOut(&r, &l)
	case l.Task != "":
		if err = a.opt.StartTask(a.running, l.Payload.Data); err == nil {
			_, err = a.store.swap(at, removal(key))
		}
	default:
		if l.Identity == "" { // a failure stores it, so it outlives the record's key
			l.Identity = fmt.Sprintf("%x", sha256.Sum256(fmt.Append(nil, key, r.Created, l.Due.UnixNano())))[:32]
		}
		err = a.handIn(r, l)
	}
	if err == nil || waits(err) {
		return again, err
	}
	return a.fail(r, l, err)
}

// handIn gives a letter its turn at its actor.
func (a *Actors) handIn(r durable.Record, l letter) error {
	done := &ack{Key: r.Key, At: r.Revision}
	if l.Every > 0 {
		done.Again = a.store.sealLetter(r.Key, l.nextTick()).Value
	}
	answer, err := a.route(a.running, &request{Message: l.Message, Ack: done})
	switch {
	case err == nil:
		a.finish(&l.Message, answer) // a member of version 0 leaves it to this one to pass it on
	case l.Every > 0 && (errors.Is(err, yr.InstanceNotFound) || errors.Is(err, yr.FunctionNotFound)): // a timer ends with its declaration
		_, err = a.store.swap(r.Revision, removal(r.Key))
	}
	return err
}

// fanOut turns a topic's letter into one for each subscription, as many at a time as a transaction takes. r and l follow its progress.
func (a *Actors) fanOut(r *durable.Record, l *letter) error {
	prefix := subscribers(l.Topic)
	batch := max(1, min(200, durable.MaxTxnBytes/4/(l.Payload.size()+1024)))
	for {
		page, err := a.store.page(prefix, l.From, batch)
		if err != nil {
			return err
		}
		copies, err := a.copies(l.Message, page.Records)
		if err != nil {
			return err
		}
		rest, next := removal(r.Key), *l
		if page.More {
			next.From = page.Records[len(page.Records)-1].Key + "\x00"
			rest = a.store.sealLetter(r.Key, next)
		}
		result, err := a.store.swap(r.Revision, append([]durable.Write{rest}, a.store.sealLetters(copies)...)...)
		switch {
		case yr.CodeOf(err) == yr.ParamInvalid && batch > 1:
			batch /= 2
		case err != nil:
			return err
		case !result.OK:
			return errRewritten
		case !page.More:
			a.opt.Published(l.Topic, l.Payload)
			return nil
		default:
			r.Revision, *l = result.Revision, next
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
