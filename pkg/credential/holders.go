package credential

// What commands and pools share with pkg/keyring, which manages the credentials of the nodes that have joined.

import (
	"time"

	"yr/pkg/durable"
	"yr/pkg/yr"
)

const (
	// HoldersPath begins the routes about the nodes' own credentials.
	HoldersPath = "/yr/v1/credentials"
	// LeavingPrefix and a node's name have the leader revoke that node's credential once the node has ended.
	LeavingPrefix = "credentials/leaving/"
	// RotateTimeout is how long a request waits for the end of a rotation, which goes on regardless.
	RotateTimeout = 5 * time.Minute
)

// Holder is a node with a valid credential.
type Holder struct {
	Node    yr.Node   `json:"node"`
	Key     string    `json:"key"` // public, in hexadecimal
	Master  bool      `json:"master,omitempty"`
	Joined  time.Time `json:"joined"`
	Leaving bool      `json:"leaving,omitempty"` // it gets no new token
}

// Holders is the state of the cluster's credentials.
type Holders struct {
	Items    []Holder  `json:"items"`
	Down     []yr.Node `json:"down,omitempty"`     // the holders that do not run, or cannot be reached
	Rotated  time.Time `json:"rotated,omitzero"`   // when the last rotation began
	Rotating string    `json:"rotating,omitempty"` // the step of an unfinished rotation, and what it waits for
}

// Rotation asks for a rotation.
type Rotation struct {
	RevokeTokens bool `json:"revoke_tokens,omitempty"` // those of all tenants
}

// Departure announces that a node leaves.
type Departure struct {
	// KeyIsErased says that the node's key goes with it, so that the cluster need not remember it for long.
	KeyIsErased bool `json:"key_is_erased,omitempty"`
}

// Departed answers a Departure.
type Departed struct {
	Revoked bool `json:"revoked"` // false in an edition without the rule node-credentials
}

// Write returns the record of a departure.
func (d Departure) Write(node yr.Node) durable.Write {
	w := durable.Write{Key: LeavingPrefix + string(node)}
	if d.KeyIsErased {
		w.Value = []byte("erased")
	}
	return w
}
