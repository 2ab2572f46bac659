package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"time"

	"yr/pkg/yr"
)

const (
	tagAlphabet = "0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"
	// Tags is how many data directories can have a tag at the same time.
	Tags = len(tagAlphabet) * len(tagAlphabet) * len(tagAlphabet)

	// With nine tenths of all tags given out, one of 256 random ones is free but
	// for one registration in 10^11.
	tagTries = 256
)

// NodeTag is a yr.Tag that is text in JSON.
type NodeTag yr.Tag

func (t NodeTag) String() string { return string(t[:]) }

// MarshalText implements encoding.TextMarshaler; no tag is empty.
func (t NodeTag) MarshalText() ([]byte, error) {
	if t == (NodeTag{}) {
		return nil, nil
	}
	return t[:], nil
}

// UnmarshalText is the inverse of MarshalText.
func (t *NodeTag) UnmarshalText(b []byte) error {
	if len(b) == 0 {
		*t = NodeTag{}
		return nil
	}
	tag, err := yr.ParseTag(string(b))
	*t = NodeTag(tag)
	return err
}

// ErrTagTaken refuses a running node whose tag is no longer its own.
var ErrTagTaken = errors.New("the node's tag was released, and cannot be given back")

// An identity has one tag and a tag one identity, until Sweep releases both. Each direction has a key of its own.
type (
	identityRecord struct {
		V      int       `json:"v"`
		Tag    NodeTag   `json:"tag"`
		Absent time.Time `json:"absent,omitzero"` // the cluster time at which Sweep found no node with this identity
	}
	tagRecord struct {
		V        int    `json:"v"`
		Identity string `json:"identity"`
	}
)

// grant is what a registration must check and write to get its tag.
type grant struct {
	conditions []Condition
	writes     []Write
}

// tagOf returns the tag of an identity. A running node passes the tag that it uses as wish, and gets no other.
// Any other new identity gets a random tag, whose grant fails if it is taken.
func (n *Nodes) tagOf(ctx context.Context, identity string, wish yr.Tag) (yr.Tag, grant, error) {
	var known identityRecord
	key := n.keys.identity(identity)
	revision, err := n.load(ctx, key, &known)
	if err != nil {
		return wish, grant{}, err
	}
	if revision != 0 {
		if wish != (yr.Tag{}) && wish != yr.Tag(known.Tag) {
			return wish, grant{}, ErrTagTaken
		}
		known.Absent = time.Time{} // the write also makes a concurrent Sweep fail
		return yr.Tag(known.Tag), grant{[]Condition{{Key: key, Revision: revision}}, []Write{putJSON(key, known)}}, nil
	}
	tag, err := n.newTag(ctx, identity, wish)
	return tag, grant{
		conditions: []Condition{{Key: key}, {Key: n.keys.tag(tag)}},
		writes: []Write{
			putJSON(key, identityRecord{V: formatVersion, Tag: NodeTag(tag)}),
			putJSON(n.keys.tag(tag), tagRecord{V: formatVersion, Identity: identity}),
		},
	}, err
}

func (n *Nodes) newTag(ctx context.Context, identity string, wish yr.Tag) (yr.Tag, error) {
	if wish == (yr.Tag{}) {
		tag, err := randomTag(n.random)
		return tag, yr.Wrap("register", yr.Internal, err)
	}
	owner, err := n.TagOwner(ctx, wish)
	if owner != "" && owner != identity {
		return wish, ErrTagTaken
	}
	return wish, err
}

// putJSON is for records of texts, numbers and present times, which always encode.
func putJSON(key string, record any) Write {
	value, _ := json.Marshal(record)
	return Write{Key: key, Value: value}
}

func randomTag(random io.Reader) (tag yr.Tag, err error) {
	for i := 0; i < len(tag); {
		var b [1]byte
		if _, err := io.ReadFull(random, b[:]); err != nil {
			return tag, err
		}
		if int(b[0]) >= 256/len(tagAlphabet)*len(tagAlphabet) {
			continue // keeps every character equally likely
		}
		tag[i] = tagAlphabet[int(b[0])%len(tagAlphabet)]
		i++
	}
	return tag, nil
}

// TagOwner returns the identity that has a tag, or "" if the tag is free.
func (n *Nodes) TagOwner(ctx context.Context, tag yr.Tag) (identity string, err error) {
	var r tagRecord
	_, err = n.load(ctx, n.keys.tag(tag), &r)
	return r.Identity, err
}
