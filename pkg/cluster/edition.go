package cluster

// The cluster's edition in the registry. A cluster that never named one has no such key.

import (
	"context"
	"encoding/json"

	"yr/pkg/edition"
)

type editionRecord struct {
	V       int             `json:"v"`
	Edition edition.Edition `json:"edition"`
}

// Edition returns the cluster's edition.
func (f *Facts) Edition(ctx context.Context) (edition.Edition, error) {
	entry, ok, err := f.kv.Get(ctx, f.keys.edition())
	if err != nil || !ok {
		return "", err
	}
	var r editionRecord
	err = decode(entry.Key, entry.Value, &r)
	return r.Edition, err
}

// ProposeEdition stores the edition of a new cluster. It does nothing if the cluster has an edition, or has ever had a
// leader. Any master may call it.
func (f *Facts) ProposeEdition(ctx context.Context, e edition.Edition) error {
	_, err := f.kv.Commit(ctx, []Condition{{Key: f.keys.leader()}, {Key: f.keys.edition()}}, f.editionWrites(e))
	return err
}

// SetEdition replaces the cluster's edition. Only the leader can call it.
func (f *Facts) SetEdition(ctx context.Context, e edition.Edition) error {
	_, err := f.leader.Commit(ctx, nil, f.editionWrites(e))
	return err
}

func (f *Facts) editionWrites(e edition.Edition) []Write {
	value, _ := json.Marshal(editionRecord{V: formatVersion, Edition: e}) // a number and a string always encode
	return []Write{{Key: f.keys.edition(), Value: value}}
}
