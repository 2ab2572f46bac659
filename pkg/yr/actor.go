package yr

import (
	"encoding/json"
	"time"
)

// Actor names a virtual actor, which has a state and a mailbox and is activated on demand.
type Actor struct {
	System string `json:"system"`
	Name   string `json:"name"`
}

func (a Actor) String() string { return a.System + "/" + a.Name }

// ActorView describes an actor as the records store it.
type ActorView struct {
	Actor
	Type     string `json:"type"`
	Node     Node   `json:"node,omitempty"` // where it is active
	Revision uint64 `json:"revision"`       // the revision of the last snapshot, or 0
}

// ActorRevision is one snapshot of an actor.
type ActorRevision struct {
	Revision uint64            `json:"revision"`
	Time     time.Time         `json:"time"`
	From     uint64            `json:"restored_from,omitempty"`
	State    json.RawMessage   `json:"state"`
	Tags     map[string]string `json:"tags,omitempty"`
	Error    string            `json:"error,omitempty"` // why it cannot be read
}

// ActorTypeView is a registered type of actors.
type ActorTypeView struct {
	System  string   `json:"system"`
	Name    string   `json:"name"`
	Kind    string   `json:"kind"`
	Actions []string `json:"actions"`
	Hosts   []string `json:"hosts"` // NODE:PORT, or "workers"

	Warnings []string `json:"warnings,omitempty"` // the parts of its definition that have no effect
}

// ActorPage is a part of a list whose length is not known.
type ActorPage[T any] struct {
	Items []T    `json:"items"`
	More  bool   `json:"more"`
	Next  string `json:"next,omitempty"` // for dead letters, the ?after= parameter of the next page
}

// DeadLetter is a stored message that has used up its attempts. Actor is normally the recipient. For a message that
// starts a task, Actor is the sender. For a topic's message that could not be copied, it is the topic, without a system.
type DeadLetter struct {
	Actor
	ID       string          `json:"id"`
	Action   string          `json:"action,omitempty"`
	Task     string          `json:"task,omitempty"`
	Topic    string          `json:"topic,omitempty"`
	Sender   Actor           `json:"sender,omitzero"`
	Payload  json.RawMessage `json:"payload,omitempty"`
	Attempts int             `json:"attempts"`
	Time     time.Time       `json:"time"` // Time, Code and Error describe the last attempt
	Code     Code            `json:"code"`
	Error    string          `json:"error"`
}

// DeadLetterCount is the response to a retry or a discard.
type DeadLetterCount struct {
	Count int `json:"count"`
}

// ActorRestored is the response to a restore.
type ActorRestored struct {
	Revision uint64 `json:"revision"`
	From     uint64 `json:"restored_from"`
}

// ActorImport is a batch of states from Spawn.
type ActorImport struct {
	States    []ImportedState `json:"states"`
	Overwrite bool            `json:"overwrite,omitempty"` // replace states that actors had before their first import
}

// ImportedState is an actor's state as a protobuf message.
type ImportedState struct {
	Actor
	Type string            `json:"type"` // the message's type URL
	Data []byte            `json:"data"`
	Tags map[string]string `json:"tags,omitempty"`
}

// ImportOutcome says what an import did with one state.
type ImportOutcome string

// The outcomes.
const (
	ImportWritten   ImportOutcome = "imported"  // the state is the actor's newest revision now
	ImportUnchanged ImportOutcome = "unchanged" // an earlier import wrote the same state
	ImportKept      ImportOutcome = "kept"      // the actor has changed its state since an earlier import
	ImportConflict  ImportOutcome = "conflict"  // the actor has a state that no import wrote
	ImportRefused   ImportOutcome = "refused"
)

// ImportResult is the outcome for one state.
type ImportResult struct {
	Outcome ImportOutcome `json:"outcome"`
	Reason  string        `json:"reason,omitempty"` // of a refusal
}

// ActorImportAnswer answers an ActorImport.
type ActorImportAnswer struct {
	Results   []ImportResult `json:"results"`   // in the order of the states
	Encrypted bool           `json:"encrypted"` // the node encrypts the states that it saves
}
