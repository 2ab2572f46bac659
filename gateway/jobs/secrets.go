package jobs

import (
	"context"

	"yr/gateway/caller"
	"yr/pkg/yr"
	"yr/workloads/jobs"
)

// discreet are the jobs without their environment variables, for callers who may not see those.
// It also names in the audit log the job that is submitted.
type discreet struct{ *jobs.Jobs }

func (d discreet) Get(ctx context.Context, tenant yr.Tenant, id string) (yr.SubmissionView, error) {
	v, err := d.Jobs.Get(ctx, tenant, id)
	if !caller.SeesSecrets(ctx) {
		v.Env = nil
	}
	return v, err
}

func (d discreet) List(ctx context.Context, tenant yr.Tenant) ([]yr.SubmissionView, error) {
	all, err := d.Jobs.List(ctx, tenant)
	if !caller.SeesSecrets(ctx) {
		for i := range all {
			all[i].Env = nil
		}
	}
	return all, err
}

func (d discreet) Submit(ctx context.Context, s yr.Submission) (yr.SubmissionView, error) {
	v, err := d.Jobs.Submit(ctx, s)
	caller.Note(ctx, v.ID)
	return v, err
}
