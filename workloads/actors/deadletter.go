package actors

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"iter"
	"strings"
	"time"

	"yr/pkg/durable"
	"yr/pkg/retry"
	"yr/pkg/yr"
)

// A stored message that fails is retried, and then kept as a dead letter until an operator retries or discards it.

const (
	minRedeliveryDelay = 100 * time.Millisecond // doubles, so ten attempts take 51 s
	maxRedeliveryDelay = 5 * time.Minute
	maxErrorText       = 16 << 10
)

// failure is stored with a message, so that any node can continue its retries.
type failure struct {
	Attempts int       `json:"attempts"`
	Time     time.Time `json:"time"` // Time, Code and Error describe the last attempt
	Code     yr.Code   `json:"code"`
	Error    string    `json:"error"`
}

// retryAt returns the time of the next attempt, or zero if the message has not failed. A timer's backoff never exceeds its period.
func (msg *storedMessage) retryAt() time.Time {
	if msg.Failed.Attempts == 0 {
		return time.Time{}
	}
	limit := min(maxRedeliveryDelay, cmp.Or(msg.Every, maxRedeliveryDelay))
	return msg.Failed.Time.Add(retry.Delay(minRedeliveryDelay, limit, msg.Failed.Attempts))
}

// isTransient reports whether an error would affect every message of a queue, because the cluster, a host or the actor's state is
// unavailable. Such errors do not count as attempts.
func isTransient(err error) bool {
	switch yr.CodeOf(err) {
	case yr.Communication, yr.InitConnection, yr.Finalized, yr.Interrupted, yr.GetTimeout, yr.RateLimited,
		yr.ResourceNotEnough, yr.UserCodeLoad, yr.Deserialization, yr.VersionMismatch, yr.DiskFull:
		return true
	}
	return false
}

// recordFailure counts a failed attempt and returns the time of the next. The time is zero if the message became a dead letter.
func (a *Actors) recordFailure(r durable.Record, msg storedMessage, cause error) (retryAt time.Time, _ error) {
	limit, err := a.maxAttempts(&msg)
	if err != nil {
		return retryAt, err
	}
	text := yr.Reason(cause)
	msg.Failed = failure{msg.Failed.Attempts + 1, time.Now(), yr.CodeOf(cause), text[:min(len(text), maxErrorText)]}
	var writes []durable.Write
	switch {
	case msg.Failed.Attempts < limit:
		retryAt, writes = msg.retryAt(), append(writes, a.store.sealMessage(r.Key, msg))
	case msg.Every > 0:
		writes = append(writes, a.store.sealMessage(r.Key, msg.nextTick()), a.store.sealMessage(deadKey(r, &msg), msg))
	default:
		writes = append(writes, removal(r.Key), a.store.sealMessage(deadKey(r, &msg), msg))
	}
	if result, err := a.store.swap(r.Revision, writes...); err != nil || !result.OK {
		return time.Time{}, cmp.Or(err, error(errRewritten))
	}
	a.asyncFailures.Add(1)
	if retryAt.IsZero() {
		a.opt.Log.Warn().Stringer("actor", msg.keyActor()).Str("action", cmp.Or(msg.Task, msg.Action)).Err(cause).Msg("a stored message is a dead letter; see `yr actors dead-letters`")
	}
	return retryAt, nil
}

func (a *Actors) maxAttempts(msg *storedMessage) (int, error) {
	if msg.published() {
		return a.opt.Attempts, nil
	}
	h, err := a.store.head(msg.To)
	if t := a.catalog.Load().typeOf(msg.To, h.Type, msg.Spawn); t != nil && t.Attempts > 0 {
		return t.Attempts, err
	}
	return a.opt.Attempts, err
}

// deadKey returns a dead letter's key. The key ends in an ID that sorts in sending order. All ticks of a timer share one ID.
func deadKey(r durable.Record, msg *storedMessage) string {
	batch, index, _ := strings.Cut(lastName(r.Key), "/")
	return fmt.Sprintf("%s%010x-%.6s-%s", key(deadPrefix, msg.keyActor()), r.Created, batch, index)
}

func lastName(key string) string { return key[strings.LastIndex(key, sep)+1:] }

// DeadLetter is a stored message that has used up its attempts.
type DeadLetter struct {
	yr.DeadLetter
	Value  Value  // the payload
	Cursor string // continues a listing after this dead letter
}

// Selection selects all dead letters, or those of a system or an actor. ID narrows it to one.
type Selection struct {
	yr.Actor
	ID string
}

// records yields the selected records after a cursor. An error ends the sequence.
func (sel Selection) records(s *store, after string) iter.Seq2[durable.Record, error] {
	prefix := deadPrefix
	if sel.Name != "" {
		prefix = key(deadPrefix, sel.Actor) + sel.ID
	} else if sel.System != "" {
		prefix += sel.System + sep
	}
	return func(yield func(durable.Record, error) bool) {
		var begun durable.Revision // skips messages that are retried and fail again during the scan
		for page, err := range s.growingPages(prefix, deadPrefix+after+"\x00", firstPageSize) {
			begun = cmp.Or(begun, page.Revision)
			if err != nil {
				yield(durable.Record{}, err)
			}
			for _, r := range page.Records {
				if r.Created <= begun && (sel.ID == "" || sel.ID == lastName(r.Key)) && !yield(r, nil) {
					return
				}
			}
		}
	}
}

// DeadLetters yields the selected dead letters after a cursor, by actor and then in sending order. An error ends the sequence.
func (a *Actors) DeadLetters(sel Selection, after string) iter.Seq2[DeadLetter, error] {
	return func(yield func(DeadLetter, error) bool) {
		for r, err := range sel.records(&a.store, after) {
			if err != nil {
				yield(DeadLetter{}, err)
				return
			}
			msg, err := a.store.readMessage(r)
			if err != nil { // list it anyway, so that it can be discarded
				msg.Failed.Code, msg.Failed.Error = yr.CodeOf(err), yr.Reason(err)
			}
			view := yr.DeadLetter{
				Actor: actorOf(r.Key, deadPrefix), ID: lastName(r.Key), Action: msg.Action, Task: msg.Task, Topic: msg.Topic, Sender: msg.Caller,
				Attempts: msg.Failed.Attempts, Time: msg.Failed.Time.UTC(), Code: msg.Failed.Code, Error: msg.Failed.Error,
			}
			if !yield(DeadLetter{view, msg.Payload, r.Key[len(deadPrefix):]}, nil) {
				return
			}
		}
	}
}

// Retry requeues dead letters in order with their attempts reset, and returns how many.
func (a *Actors) Retry(ctx context.Context, sel Selection) (int, error) {
	a.enable()
	return a.replaceDead(ctx, sel, func(r durable.Record) ([]durable.Write, error) {
		msg, err := a.store.readMessage(r)
		msg.Due, msg.Every, msg.Failed = time.Time{}, 0, failure{}
		return []durable.Write{a.store.sealInBatch(msg, rand.Text(), 0)}, err
	})
}

// Discard removes dead letters, and returns how many.
func (a *Actors) Discard(ctx context.Context, sel Selection) (int, error) {
	return a.replaceDead(ctx, sel, func(durable.Record) ([]durable.Write, error) { return nil, nil })
}

// replaceDead atomically replaces each selected dead letter with other writes. Concurrent callers never take the same dead letter.
func (a *Actors) replaceDead(ctx context.Context, sel Selection, replacement func(durable.Record) ([]durable.Write, error)) (taken int, _ error) {
	for r, err := range sel.records(&a.store, "") {
		if err = cmp.Or(err, yr.Wrap("actors", yr.Interrupted, ctx.Err())); err != nil {
			return taken, err
		}
		writes, err := replacement(r)
		if err != nil {
			return taken, err
		}
		result, err := a.store.swap(r.Revision, append([]durable.Write{removal(r.Key)}, writes...)...)
		if err != nil {
			return taken, err
		}
		if result.OK {
			taken++
		}
	}
	if taken == 0 && sel.ID != "" {
		return 0, yr.E("actors", yr.ObjectNotFound, "there is no dead letter %.80q; `yr actors dead-letters` lists them", sel.ID)
	}
	return taken, nil
}
