package streams

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"time"

	"yr/pkg/yr"
	"yr/stream"
)

// Which node has a stream. The one that opens it first becomes its home; the registry
// decides who was first, and remembers it for as long as the stream is there.

// Registry remembers which node has which stream. It may wait, and is asked in the
// background only.
type Registry interface {
	// Claim creates the record if the name is free, else returns the existing one.
	Claim(ctx context.Context, tenant yr.Tenant, namespace, name string, record []byte) (existing []byte, claimed bool, err error)
	// Replace puts record in the place of old, if that is still there, and reports whether it is.
	Replace(ctx context.Context, tenant yr.Tenant, namespace, name string, old, record []byte) (bool, error)
	Find(ctx context.Context, tenant yr.Tenant, namespace, name string) (record []byte, ok bool, err error)
	// Drop removes the record if it is still this one.
	Drop(ctx context.Context, tenant yr.Tenant, namespace, name string, record []byte) error
	// Gone reports whether a node is no part of the cluster any more.
	Gone(ctx context.Context, node yr.Node, tag yr.Tag) bool
}

const (
	// namespace is the registry's for streams. Instances have none that begins so.
	namespace = "\x01streams"
	// maxClaims bounds how often a stream is taken over from nodes that are gone.
	maxClaims = 3
)

// homeRecord is what the registry holds for a stream.
type homeRecord struct {
	V       int     `json:"v"`
	Node    yr.Node `json:"node"`
	Tag     yr.Tag  `json:"tag"`
	Durable bool    `json:"durable,omitempty"` // its elements are on that node's disk
	Claim   yr.ID   `json:"claim,omitzero"`    // no other claim has it

	// Replicated is the ID of a replicated stream. Its head names its home, and Node and Tag mean nothing.
	Replicated yr.ID `json:"replicated,omitzero"`
}

func (h homeRecord) isReplicated() bool { return h.Replicated != yr.ID{} }

func (h homeRecord) encode() []byte {
	b, err := json.Marshal(h)
	if err != nil {
		panic("streams: " + err.Error()) // a struct of strings
	}
	return b
}

// registryName is the stream's name, or a digest of one that is too long for the registry.
func registryName(k stream.Key) string {
	if len(k.Name) <= 256 {
		return k.Name
	}
	sum := sha256.Sum256([]byte(k.Name))
	return "\x01" + hex.EncodeToString(sum[:])
}

// home finds the node that has a stream; nil is this one. If there is no such stream
// this node is its home from now on when claim is set, and else is as good as any other
// to say so. then runs in a turn, now or later.
func (n *Node) home(k stream.Key, claim, durable bool, then func(p *Peer, err error)) {
	if waiting, moves := n.moves.active[k]; moves {
		n.moves.active[k] = append(waiting, func() { n.home(k, claim, durable, then) })
		return
	}
	again := func(err error) {
		if err != nil {
			then(nil, err)
			return
		}
		n.home(k, claim, durable, then)
	}
	if waiting, changing := n.changing[k]; changing {
		n.changing[k] = append(waiting, again)
		return
	}
	if n.unchecked[k] {
		n.check(k, again)
		return
	}
	if n.opt.Registry == nil || n.Has(k) {
		then(nil, nil)
		return
	}
	if p := n.homes[k]; p != nil && !p.unreachable() {
		then(p, nil)
		return
	}
	delete(n.homes, k)
	first := n.firstHome(durable)
	n.host.Background(k.Tenant, func(ctx context.Context) func() {
		at, record, err := n.findOrName(ctx, k, claim, first)
		return func() {
			switch {
			case n.busy(k) || n.IsReplicated(k):
				again(nil)
			case err == nil && at.isReplicated() && n.Has(k):
				n.Lose(k, yr.E("stream "+k.Name, yr.StreamWorkerLost, "a replicated stream has taken its name; open it again"))
				again(nil)
			case err == nil && at.isReplicated():
				n.locate(k, at.Replicated, record, again)
			case err != nil || at.Node == "" || at.Tag == n.opt.Tag:
				if err == nil && record != nil && at.Tag == n.opt.Tag {
					n.records[k] = record
				}
				then(nil, err)
			case n.unreachable[at.Tag] != "":
				then(nil, errUnreachable(k, at.Node))
			default:
				n.reach(k, at.Tag, then)
			}
		}
	})
}

// busy reports whether requests for a stream must wait, because its home is changing.
func (n *Node) busy(k stream.Key) bool {
	_, moves := n.moves.active[k]
	_, changing := n.changing[k]
	return moves || changing
}

// reach connects to the home of a stream, and remembers it.
func (n *Node) reach(k stream.Key, home yr.Tag, then func(*Peer, error)) {
	n.host.Reach(home, func(p *Peer, err error) {
		if err == nil {
			n.homes[k] = p
		}
		then(p, err)
	})
}

// find asks the registry, and takes over a stream whose node is gone. record is set when
// the stream lives here or is replicated.
func (n *Node) find(ctx context.Context, k stream.Key, claim, durable bool) (at homeRecord, record []byte, err error) {
	return n.findOrName(ctx, k, claim, n.ownRecord(durable))
}

func (n *Node) ownRecord(durable bool) homeRecord {
	return homeRecord{V: 1, Node: n.opt.Node, Tag: n.opt.Tag, Durable: durable, Claim: n.opt.Tag.NewID()}
}

// findOrName is find with the record that a new stream gets.
func (n *Node) findOrName(ctx context.Context, k stream.Key, claim bool, own homeRecord) (at homeRecord, record []byte, err error) {
	record = own.encode()
	registry, op, name := n.opt.Registry, "stream "+k.Name, registryName(k)
	for range maxClaims {
		var old []byte
		var ok bool
		if claim {
			old, ok, err = registry.Claim(ctx, k.Tenant, namespace, name, record)
			if ok || err != nil {
				return own, record, registryError(op, err)
			}
		} else if old, ok, err = registry.Find(ctx, k.Tenant, namespace, name); err != nil || !ok {
			return homeRecord{}, nil, registryError(op, err)
		}
		at = homeRecord{}
		if err := json.Unmarshal(old, &at); err == nil {
			if at.Tag == n.opt.Tag || at.isReplicated() { // the tag counts, because the node may have another name by now
				return at, old, nil
			}
			switch gone := registry.Gone(ctx, at.Node, at.Tag); {
			case !gone:
				return at, nil, nil
			case at.Durable:
				return at, nil, errHomeDown(k, at.Node)
			}
		}
		if err := registry.Drop(ctx, k.Tenant, namespace, name, old); err != nil {
			return at, nil, registryError(op, err)
		}
	}
	return at, nil, yr.E(op, yr.StreamInUse, "other nodes keep taking it; try again")
}

// registryError makes the absence of a leader a retryable error, as the absence of a stream's node is.
func registryError(op string, err error) error {
	if yr.CodeOf(err) == yr.Communication {
		return yr.E(op, yr.Unavailable, "%v", err)
	}
	return yr.Wrap(op, yr.Communication, err)
}

// stay notes in the registry that the stream is on this node's disk, so that nobody
// takes its name while the node is down.
func (n *Node) stay(k stream.Key) {
	old, registry := n.records[k], n.opt.Registry
	at := homeRecord{}
	if registry == nil || json.Unmarshal(old, &at) != nil || at.Durable {
		return
	}
	at.Durable = true
	record := at.encode()
	n.records[k] = record
	n.host.Background(k.Tenant, func(ctx context.Context) func() {
		if ok, err := registry.Replace(ctx, k.Tenant, namespace, registryName(k), old, record); err != nil || !ok {
			n.opt.Log.Warn().Err(err).Str("stream", k.Name).Msg("the registry does not know that a stream is durable")
		}
		return nil
	})
}

// renewAgain is how soon the registry is asked again when it did not answer.
const renewAgain = time.Second

// Reborn is told that this node was given up and has another life. A stream in memory goes
// on only if nobody has taken its name meanwhile, also if it is free again: what somebody
// has deleted does not come back. A durable stream goes on unless it was deleted.
func (n *Node) Reborn() {
	for k := range n.records {
		n.renew(k)
	}
	n.CheckDeletions()
}

func (n *Node) renew(k stream.Key) {
	old, registry := n.records[k], n.opt.Registry
	at := homeRecord{}
	if registry == nil || json.Unmarshal(old, &at) != nil || at.Durable {
		return
	}
	at.Claim = n.opt.Tag.NewID()
	record := at.encode()
	n.records[k] = record // who drops it, or makes it durable, comes behind this
	n.host.Background(k.Tenant, func(ctx context.Context) func() {
		ok, err := registry.Replace(ctx, k.Tenant, namespace, registryName(k), old, record)
		if ok {
			return nil
		}
		return func() { n.taken(k, old, record, err) }
	})
}

// taken ends a stream whose name somebody else has had, or asks again if nobody knows.
func (n *Node) taken(k stream.Key, old, record []byte, err error) {
	if string(n.records[k]) != string(record) {
		return // it has ended
	}
	if err != nil {
		n.records[k] = old
		n.After(renewAgain, func() { n.renew(k) })
		n.wake()
		return
	}
	delete(n.records, k)
	n.Lose(k, yr.E("stream "+k.Name, yr.StreamWorkerLost,
		"its node, %s, was given up by the cluster for a while, in which others used its name; open it again", n.opt.Node))
}

// leave frees the name of a stream that is gone.
func (n *Node) leave(k stream.Key) {
	if n.logs[k] != nil { // a replicated stream keeps its name until a lookup finds its head deleted
		delete(n.logs, k)
		n.host.Post(func() { n.lookUpUntilKnown(k) })
		return
	}
	record, registry := n.records[k], n.opt.Registry
	delete(n.records, k)
	delete(n.unchecked, k)
	if registry == nil {
		return
	}
	n.host.Background(k.Tenant, func(ctx context.Context) func() {
		name := registryName(k)
		if record == nil { // the stream is older than this daemon
			var ok bool
			var err error
			if record, ok, err = registry.Find(ctx, k.Tenant, namespace, name); err != nil || !ok || !isHome(record, n.opt.Tag) {
				return nil
			}
		}
		if err := registry.Drop(ctx, k.Tenant, namespace, name, record); err != nil {
			n.opt.Log.Warn().Err(err).Str("stream", k.Name).Msg("the name of a deleted stream could not be dropped; whoever asks for it next is sent here")
		}
		return nil
	})
}
