package actors

// A feed stores messages in transactions of its own, together with its position in their source. Its name is part of
// their keys, so the outbox can tell it how many still wait.

import (
	"crypto/rand"
	"strings"

	"yr/pkg/durable"
	"yr/pkg/yr"
)

// feedMark separates the random name of a batch from the name of its feed.
const feedMark = "~"

// FeedWrites returns the writes that store messages in order. feed has only letters and digits.
func (a *Actors) FeedWrites(feed string, messages []Message) ([]durable.Write, error) {
	if len(messages) == 0 {
		return nil, nil
	}
	a.enable()
	if err := a.outbox.admit(a.outbox.payerOf(&messages[0]), len(messages)); err != nil {
		return nil, err
	}
	batch, writes := rand.Text()+feedMark+feed, make([]durable.Write, len(messages))
	for i, m := range messages {
		writes[i] = a.store.sealInBatch(storedMessage{Message: m}, batch, i)
	}
	return writes, nil
}

// FeedBacklog counts the stored messages of a feed that are neither delivered nor dead letters.
func (a *Actors) FeedBacklog(feed string) int {
	a.outbox.mu.Lock()
	defer a.outbox.mu.Unlock()
	return a.outbox.feeds[feed]
}

// countFeed counts a message that is added to the index or removed from it. It needs o.mu.
func (o *outbox) countFeed(key string, delta int) {
	batch, _, _ := strings.Cut(lastName(key), "/")
	if _, feed, found := strings.Cut(batch, feedMark); found {
		if o.feeds[feed] += delta; o.feeds[feed] == 0 {
			delete(o.feeds, feed)
		}
	}
}

// Check fails if no actor could ever accept the message.
func (m *Message) Check() error { return m.check() }

// KindOffering returns the kind of a registered type. It fails unless the type has the action.
func (a *Actors) KindOffering(system, name, action string) (Kind, error) {
	t, err := a.typeFor(&request{Message: Message{To: yr.Actor{System: system, Name: name}, Action: action}}, name)
	if err != nil {
		return "", err
	}
	return t.Kind, nil
}
