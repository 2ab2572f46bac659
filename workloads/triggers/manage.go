package triggers

// Creating, changing and removing triggers. An application's triggers change in the transaction of its release.

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"yr/pkg/durable"
	"yr/pkg/retry"
	"yr/pkg/yr"
	"yr/workloads/appspec"
	"yr/workloads/tasks/controller"
	"yr/workloads/triggers/sources"
)

// Require fails if a node of the cluster is too old for triggers.
func (t *Triggers) Require() error {
	if t.opt.Member.Require == nil {
		return nil
	}
	return t.opt.Member.Require("a trigger", "0.6")
}

// CheckBroker verifies the address, the credentials and the topic or queue, and consumes nothing.
func (s *Spec) CheckBroker(ctx context.Context) error {
	if err := sources.Check(ctx, s.source()); err != nil {
		return errors.New(s.redact(err.Error()))
	}
	return nil
}

// HasSource reports whether the stored trigger of this ID has the same source and credentials.
func (t *Triggers) HasSource(ctx context.Context, s *Spec) (bool, error) {
	var stored Spec
	_, err := t.store.get(ctx, s.ID.key(specsPrefix), &stored)
	return stored.Trigger.Source == s.Trigger.Source, err
}

// Replacement returns the writes that give an application exactly these triggers. Unchanged ones are not interrupted.
func (t *Triggers) Replacement(ctx context.Context, tenant yr.Tenant, application string, specs []Spec) ([]durable.Write, error) {
	stored, err := t.store.all(ctx, ID{Tenant: tenant, Application: application}.key(specsPrefix))
	var writes []durable.Write
	for _, s := range specs {
		writes = append(writes, put(s.ID.key(specsPrefix), s))
	}
	for _, r := range stored {
		switch at := slices.IndexFunc(writes, func(w durable.Write) bool { return w.Key == r.Key }); {
		case at < 0:
			writes = append(writes, deletion(r.Key))
		case bytes.Equal(writes[at].Value, r.Value):
			writes = slices.Delete(writes, at, at+1)
		}
	}
	return writes, err
}

// Put creates or replaces a trigger for the actors of Spawn, which belongs to no application.
func (t *Triggers) Put(ctx context.Context, trigger appspec.Trigger) error {
	s := Spec{ID: ID{Tenant: yr.DefaultTenant, Name: trigger.Name}, Trigger: trigger}
	if err := trigger.Check(); err != nil {
		return yr.Wrap("trigger", yr.ParamInvalid, err)
	}
	op := "trigger " + trigger.Name
	if trigger.Task != "" || slices.ContainsFunc(trigger.Sinks, func(sink appspec.Sink) bool { return sink.System == "" }) {
		return yr.E(op, yr.ParamInvalid, "each sink needs a system; a trigger for a task or a class belongs into [tool.yr]")
	}
	if err := t.Require(); err != nil {
		return err
	}
	var stored json.RawMessage
	write := put(s.ID.key(specsPrefix), s)
	if _, err := t.store.get(ctx, write.Key, &stored); err != nil || bytes.Equal(stored, write.Value) {
		return err
	}
	if err := s.CheckBroker(ctx); err != nil {
		return yr.Wrap(op, yr.ParamInvalid, err)
	}
	_, err := t.store.apply(ctx, durable.Txn{Do: []durable.Write{write}})
	return err
}

// Delete removes a trigger that Put has created, with its positions and dead letters. It can be repeated after an error.
func (t *Triggers) Delete(ctx context.Context, name string) error {
	id := ID{Tenant: yr.DefaultTenant, Name: name}
	specAt, err := t.store.get(ctx, id.key(specsPrefix), new(Spec))
	if err == nil {
		_, err = t.store.apply(ctx, durable.Txn{Do: []durable.Write{deletion(id.key(specsPrefix))}})
	}
	if err != nil {
		return err
	}
	hadState, err := t.purge(ctx, id)
	if err == nil && !hadState && specAt == 0 {
		return id.notFound()
	}
	return err
}

// Purge deletes what the triggers of an application have stored. Its triggers must have been removed.
func (t *Triggers) Purge(ctx context.Context, tenant yr.Tenant, application string) error {
	id := ID{Tenant: tenant, Application: application}
	prefix := id.key(statesPrefix)
	states, err := t.store.all(ctx, prefix)
	for _, r := range states {
		id.Name = r.Key[len(prefix):]
		if _, err := t.purge(ctx, id); err != nil {
			return err
		}
	}
	return err
}

func (t *Triggers) purge(ctx context.Context, id ID) (hadState bool, _ error) {
	var s state
	if at, err := t.store.get(ctx, id.key(statesPrefix), &s); err != nil || at == 0 {
		return false, err
	}
	for _, stream := range s.Streams {
		if err := t.unsubscribe(ctx, id, stream); err != nil { // the stream's node may be gone for good
			t.opt.Log.Warn().Err(err).Str("stream", stream).Str("subscription", id.consumerName()).
				Msg("the subscription of a removed trigger stays; delete it with `yr stream unsubscribe`")
		}
	}
	for _, prefix := range []string{id.key(lettersPrefix) + "/", id.key(receiptsPrefix) + "/"} {
		if _, err := t.store.deleteUpTo(ctx, prefix, durable.PrefixEnd(prefix)); err != nil {
			return true, err
		}
	}
	last := []durable.Write{deletion(controller.FeedKey(s.Feed)), deletion(id.key(statesPrefix))}
	_, err := t.store.apply(ctx, durable.Txn{Do: last})
	return true, err
}

// unsubscribe waits for the owner to close its consumer.
func (t *Triggers) unsubscribe(ctx context.Context, id ID, stream string) error {
	ctx, cancel := context.WithTimeout(ctx, recordsTimeout)
	defer cancel()
	client, err := t.opt.Streams(ctx, id.Tenant)
	if err != nil {
		return err
	}
	for {
		err := client.DeleteSubscription(ctx, stream, id.consumerName())
		if errors.Is(err, yr.ObjectNotFound) {
			return nil
		}
		if !errors.Is(err, yr.StreamInUse) || !retry.Sleep(ctx, 50*time.Millisecond) {
			return err
		}
	}
}

// Discard deletes a trigger's dead letters up to a number, and returns how many.
func (t *Triggers) Discard(ctx context.Context, id ID, through uint64) (int, error) {
	if err := t.checkKnown(ctx, id); err != nil {
		return 0, err
	}
	return t.store.deleteUpTo(ctx, id.key(lettersPrefix)+"/", id.letterKey(through))
}
