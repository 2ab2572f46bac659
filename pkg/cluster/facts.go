package cluster

import (
	"context"
	"encoding/json"
	"sort"

	"yr/pkg/yr"
)

// Facts are the few durable things that are true of the cluster as a whole.
type Facts struct {
	kv     KV
	keys   keyspace
	leader *Leader
}

// Master is how a master is found, by nodes that join and by nodes that have lost
// the leader.
type Master struct {
	Node    yr.Node `json:"node"`
	Name    string  `json:"name"`    // of its etcd: etcd0, ...
	Address string  `json:"address"` // host:port that nodes dial
	Peer    string  `json:"peer"`    // host:port of its etcd
}

// MaxMasters bounds the list of masters.
const MaxMasters = 16

type idRecord struct {
	V  int          `json:"v"`
	ID yr.ClusterID `json:"id"`
}

type mastersRecord struct {
	V       int      `json:"v"`
	Masters []Master `json:"masters"`
}

// EnsureID returns the cluster's ID. If the cluster has none yet, it gets the proposed one. Any master may call it.
func (f *Facts) EnsureID(ctx context.Context, proposed yr.ClusterID) (yr.ClusterID, error) {
	key, r := f.keys.clusterID(), idRecord{V: formatVersion, ID: proposed}
	value, err := json.Marshal(r)
	if err != nil {
		return "", err
	}
	outcome, err := f.kv.Commit(ctx, []Condition{{Key: key}}, []Write{{Key: key, Value: value}})
	if err == nil && !outcome.OK {
		err = decode(key, outcome.Current[0].Value, &r)
	}
	return r.ID, err
}

// Masters are the masters by their names.
func (f *Facts) Masters(ctx context.Context) ([]Master, error) {
	masters, _, err := f.masters(ctx)
	return masters, err
}

// PutMaster adds a master, or replaces the one of the same node.
func (f *Facts) PutMaster(ctx context.Context, m Master) error {
	if m.Node == "" || m.Address == "" {
		return yr.E("masters", yr.ParamInvalid, "a master needs a node and an address")
	}
	return f.change(ctx, func(masters []Master) []Master { return append(without(masters, m.Node), m) })
}

// DropMaster removes the master of a node; one that is not there is no error.
func (f *Facts) DropMaster(ctx context.Context, node yr.Node) error {
	return f.change(ctx, func(masters []Master) []Master { return without(masters, node) })
}

func without(masters []Master, node yr.Node) []Master {
	var rest []Master
	for _, m := range masters {
		if m.Node != node {
			rest = append(rest, m)
		}
	}
	return rest
}

func (f *Facts) masters(ctx context.Context) ([]Master, int64, error) {
	var r mastersRecord
	entry, ok, err := f.kv.Get(ctx, f.keys.masters())
	if err != nil || !ok {
		return nil, 0, err
	}
	err = decode(entry.Key, entry.Value, &r)
	return r.Masters, entry.Revision, err
}

func (f *Facts) change(ctx context.Context, edit func([]Master) []Master) error {
	for {
		masters, revision, err := f.masters(ctx)
		if err != nil {
			return err
		}
		masters = edit(masters)
		if len(masters) > MaxMasters {
			return yr.E("masters", yr.ParamInvalid, "a cluster has at most %d masters", MaxMasters)
		}
		sort.Slice(masters, func(i, j int) bool { return masters[i].Name < masters[j].Name })
		value, err := json.Marshal(mastersRecord{V: formatVersion, Masters: masters})
		if err != nil {
			return err
		}
		if err := checkSize("the list of masters", value); err != nil {
			return err
		}
		outcome, err := f.leader.Commit(ctx, []Condition{{Key: f.keys.masters(), Revision: revision}}, []Write{{Key: f.keys.masters(), Value: value}})
		if err != nil || outcome.OK {
			return err
		}
	}
}
