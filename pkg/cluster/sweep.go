package cluster

// Deletes what ended nodes leave in the registry, which frees their tags. A sweep keeps no state of its own and needs
// no help from the leader that saw a node end, so it also cleans the registries of earlier releases.

import (
	"cmp"
	"context"
	"encoding/json"
	"net/url"
	"slices"
	"strings"
	"time"

	"yr/pkg/yr"
)

const (
	// ReleaseAfter is how long a data directory keeps its tag after its node's record was forgotten.
	ReleaseAfter = 72 * time.Hour
	// sweepBatch keeps a transaction of two writes for each entry below etcd's limit of 128 operations.
	sweepBatch = 50
)

// sweepEdit is a change that is made only if an entry is still as it was read.
type sweepEdit struct {
	read   Entry
	writes []Write
}

// Sweep marks the identities and names that no node has, and deletes those that were marked ReleaseAfter ago. now is
// the cluster time. A name for which mayForget is false keeps its count of incarnations. Sweep returns the number of
// tags in use. Only one may run at a time.
func (n *Nodes) Sweep(ctx context.Context, now time.Time, mayForget func(yr.Node) bool) (tagsInUse int, _ error) {
	identities, err := n.entries(ctx, n.keys.identity(""))
	if err != nil {
		return 0, err
	}
	counts, err := n.entries(ctx, n.keys.incarnation(""))
	if err != nil {
		return 0, err
	}
	// The nodes are read last. A node that registers later rewrites its entries above, so their edits fail.
	nodes, err := n.List(ctx)
	if err != nil {
		return 0, err
	}
	present := map[string]bool{}
	for _, r := range nodes {
		present[n.keys.identity(r.Identity)], present[n.keys.incarnation(r.ID)] = true, true
	}
	isPresent := func(e Entry) bool { return present[e.Key] }
	tagsInUse = len(identities)
	released, err := n.sweepTags(ctx, now.UTC(), slices.DeleteFunc(identities, isPresent))
	if err != nil {
		return 0, err
	}
	return tagsInUse - released, n.sweepIncarnations(ctx, now.UTC(), slices.DeleteFunc(counts, isPresent), mayForget)
}

func (n *Nodes) entries(ctx context.Context, prefix string) (all []Entry, _ error) {
	err := n.scan(ctx, prefix, "", func(e Entry) error {
		all = append(all, e)
		return nil
	})
	return all, err
}

func (n *Nodes) sweepTags(ctx context.Context, now time.Time, absent []Entry) (released int, _ error) {
	var marks, releases []sweepEdit
	due := map[yr.Tag]Entry{}
	for _, e := range absent {
		var r identityRecord
		switch err := decode(e.Key, e.Value, &r); {
		case err != nil:
			return 0, err
		case r.Absent.IsZero():
			r.Absent = now
			marks = append(marks, sweepEdit{e, []Write{putJSON(e.Key, r)}})
		case now.Sub(r.Absent) >= ReleaseAfter:
			due[yr.Tag(r.Tag)] = e
		}
	}
	if _, err := n.applyEdits(ctx, marks); err != nil || len(due) == 0 {
		return 0, err
	}
	if err := n.dropNames(ctx, due); err != nil {
		return 0, err
	}
	for tag, e := range due {
		releases = append(releases, sweepEdit{e, []Write{{Key: e.Key, Delete: true}, {Key: n.keys.tag(tag), Delete: true}}})
	}
	return n.applyEdits(ctx, releases)
}

// nameHolder has the fields with which the records of agent/names and agent/streams refer to a node.
type nameHolder struct {
	Tag        yr.Tag `json:"tag"`        // the home of a stream
	Claim      yr.ID  `json:"claim"`      // made by the home of an instance or a resource group
	Instance   yr.ID  `json:"instance"`   // in place of Claim, in early releases
	Durable    bool   `json:"durable"`    // the stream, which may be a deleted one, is on the disk of its home
	Replicated yr.ID  `json:"replicated"` // if set, the stream depends on no node
}

// dropNames deletes the names that ended nodes hold, because a tag's next owner would count as their holder.
// due has the entries of those nodes' identities. A tag that a name still needs is removed from it.
func (n *Nodes) dropNames(ctx context.Context, due map[yr.Tag]Entry) error {
	prefix, after := n.keys.allNames()
	return n.scan(ctx, prefix, after, func(e Entry) error {
		var holder nameHolder
		if !holder.parse(e) || !holder.Replicated.IsZero() {
			return nil
		}
		tag := cmp.Or(holder.Tag, holder.Claim.Tag(), holder.Instance.Tag())
		identity, isDue := due[tag]
		if !isDue || holder.Durable {
			delete(due, tag)
			return nil
		}
		unchanged := []Condition{{Key: e.Key, Revision: e.Revision}, {Key: identity.Key, Revision: identity.Revision}}
		outcome, err := n.leader.Commit(ctx, unchanged, []Write{{Key: e.Key, Delete: true}})
		if !outcome.OK {
			delete(due, tag)
		}
		return err
	})
}

// parse reports whether a name's record can be read. Nodes treat any other name as free.
func (h *nameHolder) parse(e Entry) bool {
	record, err := unseal(e.Key, e.Value)
	return err == nil && json.Unmarshal(record, h) == nil
}

// sweepIncarnations replaces the counts of absent names by their maximum, above which every new name begins.
func (n *Nodes) sweepIncarnations(ctx context.Context, now time.Time, absent []Entry, mayForget func(yr.Node) bool) error {
	key, highest := n.keys.forgottenIncarnations(), incarnationRecord{V: formatVersion}
	if _, err := n.load(ctx, key, &highest); err != nil {
		return err
	}
	stored := highest.N
	var edits []sweepEdit
	for _, e := range absent {
		var r incarnationRecord
		name, _ := url.PathUnescape(strings.TrimPrefix(e.Key, n.keys.incarnation(""))) // PathEscape has made it
		switch err := decode(e.Key, e.Value, &r); {
		case err != nil:
			return err
		case !mayForget(yr.Node(name)):
		case r.Absent.IsZero():
			r.Absent = now
			edits = append(edits, sweepEdit{e, []Write{putJSON(e.Key, r)}})
		case now.Sub(r.Absent) >= ReleaseAfter:
			highest.N = max(highest.N, r.N)
			edits = append(edits, sweepEdit{e, []Write{{Key: e.Key, Delete: true}}})
		}
	}
	if highest.N > stored {
		if _, err := n.leader.Commit(ctx, nil, []Write{putJSON(key, highest)}); err != nil {
			return err
		}
	}
	_, err := n.applyEdits(ctx, edits)
	return err
}

// applyEdits leaves a batch to the next sweep if one of its entries has changed.
func (n *Nodes) applyEdits(ctx context.Context, edits []sweepEdit) (applied int, _ error) {
	for batch := range slices.Chunk(edits, sweepBatch) {
		var conditions []Condition
		var writes []Write
		for _, edit := range batch {
			conditions = append(conditions, Condition{Key: edit.read.Key, Revision: edit.read.Revision})
			writes = append(writes, edit.writes...)
		}
		outcome, err := n.leader.Commit(ctx, conditions, writes)
		if err != nil {
			return applied, err
		}
		if outcome.OK {
			applied += len(batch)
		}
	}
	return applied, nil
}
