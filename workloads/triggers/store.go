package triggers

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"yr/pkg/durable"
	"yr/pkg/yr"
	"yr/workloads/appspec"
	"yr/workloads/triggers/sources"
)

// The records of triggers. Each prefix is followed by TENANT/APPLICATION/NAME. Those with credentials or bodies are
// below applications/data/, which pkg/secrets encrypts, and which 0.5.0 also encrypts again with a new key.
const (
	specsPrefix    = "applications/data/triggers/"        // Spec
	statesPrefix   = "applications/data/trigger-states/"  // state
	lettersPrefix  = "applications/data/trigger-letters/" // and /NUMBER: appspec.TriggerDeadLetter
	receiptsPrefix = "triggers/receipts/"                 // and /DIGEST: empty, for ReceiptTTL
	statusPrefix   = "triggers/status/"                   // status, under the owner's lease
	ownersPrefix   = "triggers/owners/"                   // an ownership record
)

// ReceiptTTL is how long the ID of a RabbitMQ message is remembered.
const ReceiptTTL = 24 * time.Hour

const recordsTimeout = 10 * time.Second

// ID names a trigger. Application is empty if the trigger belongs to none.
type ID struct {
	Tenant      yr.Tenant `json:"tenant"`
	Application string    `json:"application,omitempty"`
	Name        string    `json:"name"`
}

func (id ID) String() string { return strings.TrimPrefix(id.Application+"/"+id.Name, "/") }

// key returns the key of a trigger's record. Without a Name, it is the prefix of an application's records.
func (id ID) key(prefix string) string {
	return prefix + string(id.Tenant) + "/" + id.Application + "/" + id.Name
}

func (id ID) letterKey(number uint64) string {
	return fmt.Sprintf("%s/%016x", id.key(lettersPrefix), number)
}

// consumerName is the name of the trigger's subscription, its consumer, and by default its group.
func (id ID) consumerName() string {
	return "yr." + string(id.Tenant) + "." + strings.ReplaceAll(id.String(), "/", ".")
}

// Spec is a trigger with the values of its secrets.
type Spec struct {
	ID      ID              `json:"id"`
	Trigger appspec.Trigger `json:"trigger"`
	// Variables has the $NAME that a value came from, by the keys of appspec.Source.Texts.
	Variables map[string]string `json:"variables,omitempty"`
}

// NewSpec resolves and checks a trigger of a manifest.
func NewSpec(tenant yr.Tenant, application string, t appspec.Trigger, values map[string]string) (_ Spec, err error) {
	s := Spec{ID: ID{tenant, application, t.Name}, Trigger: t, Variables: map[string]string{}}
	for key, text := range t.Texts() {
		if strings.HasPrefix(*text, "$") {
			s.Variables[key] = *text
		}
	}
	if s.Trigger.Source, err = t.Resolve(values); err != nil {
		return s, err
	}
	return s, s.Trigger.Check()
}

func (s *Spec) source() appspec.Source {
	source := s.Trigger.Source
	if source.Kafka != "" {
		source.Group = cmp.Or(source.Group, s.ID.consumerName())
	}
	return source
}

// redact replaces the values of secrets by their names. Shorter values than minRedacted occur in any text.
func (s *Spec) redact(text string) string {
	const minRedacted = 6
	for key, value := range s.Trigger.Texts() {
		if name := s.Variables[key]; name != "" && len(*value) >= minRedacted {
			text = strings.ReplaceAll(text, *value, name)
		}
	}
	return text
}

// state is how far a trigger has come. It outlives the Spec, so that a rollback continues where the trigger stopped.
// Every transaction of the trigger is conditional on this record and on the Spec.
type state struct {
	Feed   string `json:"feed"`   // a random name among the feeds of tasks and actors
	Commit string `json:"commit"` // a random name of the last transaction, by which its writer recognizes it

	Positions sources.Positions `json:"positions,omitempty"`
	Streams   []string          `json:"streams,omitempty"` // those in which the trigger may have a subscription

	Messages    uint64 `json:"messages"`
	DeadLetters uint64 `json:"dead_letters"` // the number of the last
	Batches     uint64 `json:"batches"`      // the number of the last batch of tasks

	// Pending are the arguments of that batch, for as long as its tasks may not have been started.
	Pending [][]byte `json:"pending,omitempty"`
	Task    string   `json:"task,omitempty"` // that they were meant for
}

// status is what the owner reports.
type status struct {
	Node  yr.Node `json:"node"`
	Lag   int64   `json:"lag"`
	Error string  `json:"error,omitempty"`
}

type store struct{ records durable.Store }

// get decodes a record. If there is none, it leaves into as it is and returns revision 0.
func (s store) get(ctx context.Context, key string, into any) (durable.Revision, error) {
	ctx, cancel := context.WithTimeout(ctx, recordsTimeout)
	defer cancel()
	r, found, err := s.records.Get(ctx, key)
	if err != nil || !found {
		return 0, yr.Wrap("read a trigger", yr.Communication, err)
	}
	return r.Revision, yr.Wrap("read record "+key, yr.Deserialization, json.Unmarshal(r.Value, into))
}

func (s store) page(ctx context.Context, prefix, from string, limit int) (durable.Page, error) {
	ctx, cancel := context.WithTimeout(ctx, recordsTimeout)
	defer cancel()
	page, err := s.records.Range(ctx, max(prefix, from), durable.PrefixEnd(prefix), limit)
	return page, yr.Wrap("read triggers", yr.Communication, err)
}

// all returns the records under a prefix.
func (s store) all(ctx context.Context, prefix string) (records []durable.Record, _ error) {
	ctx, cancel := context.WithTimeout(ctx, recordsTimeout)
	defer cancel()
	for r, err := range durable.All(ctx, s.records, prefix) {
		if err != nil {
			return nil, yr.Wrap("read triggers", yr.Communication, err)
		}
		records = append(records, r)
	}
	return records, nil
}

func (s store) apply(ctx context.Context, t durable.Txn) (durable.Result, error) {
	ctx, cancel := context.WithTimeout(ctx, recordsTimeout)
	defer cancel()
	result, err := s.records.Apply(ctx, t)
	return result, yr.Wrap("store a trigger's records", yr.Communication, err)
}

// deleteUpTo deletes the records under a prefix whose keys are at most last, and counts them.
func (s store) deleteUpTo(ctx context.Context, prefix, last string) (deleted int, _ error) {
	for {
		page, err := s.page(ctx, prefix, "", durable.MaxTxn/2)
		var writes []durable.Write
		for _, r := range page.Records {
			if r.Key <= last {
				writes = append(writes, deletion(r.Key))
			}
		}
		if err == nil && len(writes) > 0 {
			_, err = s.apply(ctx, durable.Txn{Do: writes})
		}
		if err != nil || len(writes) == 0 {
			return deleted, err
		}
		deleted += len(writes)
	}
}

// keptLetters counts the dead letters up to a number. Only the oldest can be discarded, so there are no gaps.
func (s store) keptLetters(ctx context.Context, id ID, last uint64) (uint64, error) {
	if last == 0 {
		return 0, nil
	}
	prefix := id.key(lettersPrefix) + "/"
	page, err := s.page(ctx, prefix, "", 1)
	if err != nil || len(page.Records) == 0 {
		return 0, err
	}
	var first uint64
	_, err = fmt.Sscanf(page.Records[0].Key[len(prefix):], "%x", &first)
	return last + 1 - min(first, last+1), err
}

func put(key string, value any) durable.Write {
	text, _ := json.Marshal(value) // cannot fail for this package's types
	return durable.Write{Key: key, Value: text}
}

func deletion(key string) durable.Write { return durable.Write{Key: key, Delete: true} }
