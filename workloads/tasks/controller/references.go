package controller

// What the stored tasks keep alive outside of their own records. Any node can ask.

import (
	"context"

	"yr/pkg/durable"
	"yr/pkg/pins"
	"yr/workloads/pool"
	"yr/workloads/tasks"
)

// ProjectExists reports whether a project has this stored name.
func ProjectExists(ctx context.Context, records durable.Store, name string) (bool, error) {
	_, found, err := records.Get(ctx, projectPrefix+name)
	return found, err
}

// SecretsInUse returns the IDs of the secrets and pins with which a kept version could start a worker.
func SecretsInUse(ctx context.Context, records durable.Store) (map[string]bool, error) {
	ids := map[string]bool{}
	for r, err := range durable.All(ctx, records, versionPrefix) {
		var v tasks.Version
		if err == nil {
			err = decode(r, &v)
		}
		if err != nil {
			return nil, err
		}
		ids[v.Secrets] = true
		for _, f := range v.Functions {
			ids[f.Environment.Variables[pool.SecretsVariable]] = true
			ids[f.Environment.Variables[pins.Variable]] = true
		}
	}
	return ids, nil
}
