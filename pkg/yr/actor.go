package yr

import (
	"encoding/json"
	"time"
)

// Actor names a virtual actor: a state and a mailbox that are there whenever somebody calls.
type Actor struct {
	System string `json:"system"`
	Name   string `json:"name"`
}

func (a Actor) String() string { return a.System + "/" + a.Name }

// ActorView is what the records say of an actor.
type ActorView struct {
	Actor
	Type     string `json:"type"`
	Node     Node   `json:"node,omitempty"` // where it is active
	Revision uint64 `json:"revision"`       // of its last snapshot; 0: there is none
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
}

// ActorPage is a part of a list whose length is not known.
type ActorPage[T any] struct {
	Items []T    `json:"items"`
	More  bool   `json:"more"`
	Next  string `json:"next,omitempty"` // of dead letters: the ?after= of the next page
}

// DeadLetter is a stored message that has used up its attempts. Its Actor is the recipient; of a
// task's start, the sender; of a topic's message that could not be copied, the topic without a system.
type DeadLetter struct {
	Actor
	ID       string          `json:"id"`
	Action   string          `json:"action,omitempty"`
	Task     string          `json:"task,omitempty"`
	Topic    string          `json:"topic,omitempty"`
	Sender   Actor           `json:"sender,omitzero"`
	Payload  json.RawMessage `json:"payload,omitempty"`
	Attempts int             `json:"attempts"`
	Time     time.Time       `json:"time"` // of the last one, like the next two
	Code     Code            `json:"code"`
	Error    string          `json:"error"`
}

// DeadLetterCount answers a retry or a discard.
type DeadLetterCount struct {
	Count int `json:"count"`
}

// ActorRestored answers a restore.
type ActorRestored struct {
	Revision uint64 `json:"revision"`
	From     uint64 `json:"restored_from"`
}
