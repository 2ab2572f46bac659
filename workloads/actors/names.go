package actors

// Says whether the name of a system or topic could go to another tenant without giving it anything of its former owner.

import (
	"context"

	"yr/pkg/yr"
)

// SystemInUse reports whether a system is registered, or has anything stored.
func (a *Actors) SystemInUse(_ context.Context, system string) (bool, error) {
	var prefixes []string
	for _, kind := range []string{
		typesPrefix, headsPrefix, statesPrefix, receiptsPrefix, messagesPrefix, taskStartsPrefix, deadPrefix,
	} {
		prefixes = append(prefixes, kind+system+sep)
	}
	return a.store.hasAny(prefixes...)
}

// TopicInUse reports whether a registered type subscribes to a topic, or the topic has anything stored.
func (a *Actors) TopicInUse(_ context.Context, topic string) (bool, error) {
	if len(a.catalog.Load().topicTenants[topic]) > 0 {
		return true, nil
	}
	c, err := a.refresh()
	if err != nil || len(c.topicTenants[topic]) > 0 {
		return true, err
	}
	id := yr.Actor{Name: topic} // see storedMessage.keyActor
	return a.store.hasAny(subscribers(topic), key(receiptsPrefix, id), key(messagesPrefix, id), key(deadPrefix, id))
}

func (s *store) hasAny(prefixes ...string) (bool, error) {
	for _, prefix := range prefixes {
		if page, err := s.page(prefix, "", 1); err != nil || len(page.Records) > 0 {
			return true, err
		}
	}
	return false, nil
}
