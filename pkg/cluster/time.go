package cluster

// The last checkpoint of the cluster time in the registry.

import (
	"context"
	"encoding/json"

	"yr/pkg/clustertime"
)

type timeRecord struct {
	V int `json:"v"`
	clustertime.Checkpoint
}

// Time returns the last checkpoint, or zero.
func (f *Facts) Time(ctx context.Context) (clustertime.Checkpoint, error) {
	var r timeRecord
	entry, ok, err := f.kv.Get(ctx, f.keys.time())
	if err == nil && ok {
		err = decode(entry.Key, entry.Value, &r)
	}
	return r.Checkpoint, err
}

// SetTime replaces the checkpoint. Only the leader can call it.
func (f *Facts) SetTime(ctx context.Context, c clustertime.Checkpoint) error {
	value, _ := json.Marshal(timeRecord{formatVersion, c}) // numbers and a string always encode
	_, err := f.leader.Commit(ctx, nil, []Write{{Key: f.keys.time(), Value: value}})
	return err
}
