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
	Items []T  `json:"items"`
	More  bool `json:"more"`
}

// ActorRestored answers a restore.
type ActorRestored struct {
	Revision uint64 `json:"revision"`
	From     uint64 `json:"restored_from"`
}
