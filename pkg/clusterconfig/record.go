// Package clusterconfig stores the settings that concern the whole cluster, so that a new node needs none of them.
//
// For each group of settings, a node uses the first of these:
//
//  1. What `yr config set` has stored.
//  2. Its own configuration, as released versions do.
//  3. What the master that started last with that group has stored.
package clusterconfig

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"time"

	"yr/pkg/config"
	"yr/pkg/durable"
	"yr/pkg/retry"
	"yr/pkg/yr"
)

const (
	key           = "settings/cluster" // a Record as JSON, which pkg/secrets encrypts
	formatVersion = 1

	requestTimeout = 5 * time.Second
)

// Record has the stored groups by their names.
type Record struct {
	Version int               `json:"v"`
	Groups  map[string]Stored `json:"groups"`
}

// Stored is one group of settings.
type Stored struct {
	Values  config.Values `json:"values"`
	Master  yr.Node       `json:"master,omitempty"`  // whose configuration it is; empty after `yr config set`
	Sources []string      `json:"sources,omitempty"` // the identities of the masters that named the group at their last start
	Cluster yr.ClusterID  `json:"cluster"`           // that has stored it
}

func (s Stored) isSetByCommand() bool { return s.Master == "" }

// Read returns an empty Record if nothing is stored.
func Read(ctx context.Context, records durable.Store) (Record, error) {
	r, _, err := read(ctx, records)
	return r, err
}

func read(ctx context.Context, records durable.Store) (Record, durable.Record, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	r := Record{Version: formatVersion, Groups: map[string]Stored{}}
	stored, found, err := records.Get(ctx, key)
	if err != nil && ctx.Err() != nil {
		err = yr.E("read the cluster's settings", yr.Communication, "the masters do not answer: %v", err)
	}
	if found && (json.Unmarshal(stored.Value, &r) != nil || r.Version != formatVersion) {
		err = yr.E("read the cluster's settings", yr.VersionMismatch, "a later release has stored them; upgrade this node")
	}
	return r, stored, err
}

// Discard deletes all stored settings without reading them.
func Discard(ctx context.Context, records durable.Store) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	return durable.Delete(ctx, records, key)
}

// Update stores a change, and returns the result. It calls change again if another node has written meanwhile.
func Update(ctx context.Context, records durable.Store, change func(Record) error) (Record, error) {
	for {
		r, stored, err := read(ctx, records)
		if err == nil {
			err = change(r)
		}
		if err != nil {
			return r, err
		}
		write := durable.Write{Key: key, Delete: len(r.Groups) == 0}
		if !write.Delete {
			write.Value, _ = json.Marshal(r) // it has only texts
		}
		if slices.Equal(write.Value, stored.Value) {
			return r, nil
		}
		attempt, cancel := context.WithTimeout(ctx, requestTimeout)
		result, err := records.Apply(attempt, durable.Txn{
			If: []durable.Condition{{Key: key, Revision: stored.Revision}}, Do: []durable.Write{write}, UseReserve: true,
		})
		if err != nil && attempt.Err() != nil {
			err = yr.E("store the cluster's settings", yr.Communication, "the masters do not answer: %v", err)
		}
		cancel()
		if err != nil || result.OK {
			return r, err
		}
	}
}

// Follow reports the Record now and after each change, until ctx ends.
func Follow(ctx context.Context, records durable.Store, apply func(Record)) {
	durable.Follow(ctx, records, key, func([]durable.Event, bool) { // an event lacks a large value
		for ok := true; ok; ok = retry.Sleep(ctx, time.Second) {
			if r, err := Read(ctx, records); err == nil {
				apply(r)
				return
			}
		}
	})
}

// Set applies the changes of `yr config set`.
func (r Record) Set(changes config.Values, cluster yr.ClusterID) error {
	present := config.Groups{}
	for name, stored := range r.Groups {
		present[name] = stored.Values
	}
	changed, err := config.Change(present, changes)
	if err != nil {
		return err
	}
	for name, values := range changed {
		r.Groups[name] = Stored{Values: values, Cluster: cluster}
	}
	return nil
}

// Reset deletes a group. One that is not stored is no error, so that the command can be repeated.
func (r Record) Reset(name string) error {
	_, isStored := r.Groups[name]
	if _, isKnown := config.FindGroup(name); !isStored && (!isKnown || name == "pools") {
		return yr.E("reset settings", yr.ParamInvalid, "there is no group %.80q; the stored ones are [%s]",
			name, strings.Join(r.names(), ", "))
	}
	delete(r.Groups, name)
	return nil
}

func (r Record) names() []string { return slices.Sorted(maps.Keys(r.Groups)) }
