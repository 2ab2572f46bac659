package actors

// The timers and subscriptions of actors. An actor's turn stores its own, and a registration stores those that new code
// adds for the actors that exist already.

import (
	"encoding/json"
	"time"

	"golang.org/x/sync/errgroup"

	"yr/pkg/durable"
	"yr/pkg/retry"
	"yr/pkg/yr"
)

// backfillWorkers is how many actors a registration subscribes at a time, so that the records can batch their writes.
const backfillWorkers = 64

func timerKey(id yr.Actor, action string) string { return key(messagesPrefix, id) + "timer/" + action }

// subscribe stores the timers and subscriptions of an actor's type. An existing timer keeps its phase.
func (a *Actors) subscribe(id yr.Actor, t *Type) error {
	writes, err := a.missingTimers(id, t)
	if err != nil {
		return err
	}
	return a.store.write(append(writes, subscriptions(id, t)...)...)
}

// missingTimers returns the writes for the timers that an actor lacks, or has with another period.
func (a *Actors) missingTimers(id yr.Actor, t *Type) (writes []durable.Write, _ error) {
	for action, every := range t.Timers {
		at := timerKey(id, action)
		r, err := a.store.get(at)
		if err != nil {
			return nil, err
		}
		if msg, err := a.store.readMessage(r); err != nil || msg.Every != every {
			tick := Message{To: id, Action: action, Payload: Value{Type: Nothing}, Caller: id, Due: time.Now().Add(every)}
			writes = append(writes, a.store.sealMessage(at, storedMessage{Message: tick, Every: every}))
		}
	}
	return writes, a.outbox.admit(t.Tenant(), len(writes))
}

func subscriptions(id yr.Actor, t *Type) (writes []durable.Write) {
	for topic := range t.Topics {
		writes = append(writes, durable.Write{Key: key(subscribers(topic), id), Value: []byte(t.Name)})
	}
	return writes
}

// unsubscriptions returns the writes that end an actor's timers and subscriptions. t may be nil.
func unsubscriptions(id yr.Actor, t *Type) (writes []durable.Write) {
	if t == nil {
		return nil
	}
	for action := range t.Timers {
		writes = append(writes, removal(timerKey(id, action)))
	}
	for topic := range t.Topics {
		writes = append(writes, removal(key(subscribers(topic), id)))
	}
	return writes
}

// needsBackfill reports whether the actors of the type's predecessor, which may be nil, can lack a timer or a
// subscription.
func (t *Type) needsBackfill(old *Type) bool {
	if t.Kind != Class && t.Kind != Unnamed {
		return false
	}
	if old == nil || old.Backfill {
		old = &Type{}
	}
	for action, every := range t.Timers {
		if old.Timers[action] != every {
			return true
		}
	}
	for topic := range t.Topics {
		if _, had := old.Topics[topic]; !had {
			return true
		}
	}
	return false
}

// backfill subscribes all existing actors of a type, without activating them, and then clears the type's flag.
func (a *Actors) backfill(c *catalog, t *Type) error {
	for page, err := range a.store.pages(headsPrefix+t.System+sep, "") {
		if err != nil {
			return err
		}
		var group errgroup.Group
		group.SetLimit(backfillWorkers)
		for _, r := range page.Records {
			group.Go(func() error { return a.backfillActor(r, t) })
		}
		if err := group.Wait(); err != nil {
			return err
		}
	}
	done, at := *t, key(typesPrefix, t.id())
	done.Backfill = false
	_, err := a.store.swap(c.written[at], asJSON(at, &done)) // a newer registration has the flag itself
	return err
}

// backfillActor subscribes the actor of a head, unless it is deleted first. The head of a busy actor may change before
// every attempt, but its own turn then leaves nothing to write.
func (a *Actors) backfillActor(headRecord durable.Record, t *Type) error {
	id := actorOf(headRecord.Key, headsPrefix)
	for backoff := (retry.Backoff{Min: time.Millisecond, Max: retryDelay}); headRecord.Revision != 0; {
		var h head
		if err := json.Unmarshal(headRecord.Value, &h); err != nil || h.Type != t.Name {
			return err
		}
		writes, err := a.missingSubscriptions(id, t)
		if err != nil || len(writes) == 0 {
			return err
		}
		unchanged := durable.Condition{Key: headRecord.Key, Revision: headRecord.Revision}
		result, err := a.store.apply(durable.Txn{If: []durable.Condition{unchanged}, Do: writes})
		if err != nil || result.OK {
			return err
		}
		backoff.Sleep(a.running) // after the node's end, the next read fails
		if headRecord, err = a.store.get(headRecord.Key); err != nil {
			return err
		}
	}
	return nil
}

// missingSubscriptions returns the writes for the timers and subscriptions that an actor lacks.
func (a *Actors) missingSubscriptions(id yr.Actor, t *Type) ([]durable.Write, error) {
	writes, err := a.missingTimers(id, t)
	if err != nil {
		return nil, err
	}
	for _, subscription := range subscriptions(id, t) {
		r, err := a.store.get(subscription.Key)
		if err != nil {
			return nil, err
		}
		if r.Revision == 0 {
			writes = append(writes, subscription)
		}
	}
	return writes, nil
}
