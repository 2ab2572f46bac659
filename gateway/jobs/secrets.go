package jobs

import (
	"context"

	"yr/gateway/httpapi"
	"yr/pkg/yr"
	"yr/workloads/jobs"
)

// redacted hides the environment variables of jobs from callers who may not see secrets. It also names a submitted job in the
// audit log.
type redacted struct{ *jobs.Jobs }

func (d redacted) Get(ctx context.Context, tenant yr.Tenant, id string) (yr.SubmissionView, error) {
	v, err := d.Jobs.Get(ctx, tenant, id)
	if !httpapi.SeesSecrets(ctx) {
		v.Env = nil
	}
	return v, err
}

func (d redacted) List(ctx context.Context, tenant yr.Tenant) ([]yr.SubmissionView, error) {
	all, err := d.Jobs.List(ctx, tenant)
	return redact(ctx, all), err
}

func (d redacted) Page(ctx context.Context, f jobs.Filter, offset, limit int) ([]yr.SubmissionView, int, error) {
	views, total, err := d.Jobs.Page(ctx, f, offset, limit)
	return redact(ctx, views), total, err
}

func redact(ctx context.Context, all []yr.SubmissionView) []yr.SubmissionView {
	if !httpapi.SeesSecrets(ctx) {
		for i := range all {
			all[i].Env = nil
		}
	}
	return all
}

func (d redacted) Submit(ctx context.Context, s yr.Submission) (yr.SubmissionView, error) {
	if tenant := httpapi.CallerTenant(ctx); tenant != "" {
		if err := d.ResolvePackage(ctx, tenant, &s); err != nil {
			return yr.SubmissionView{}, err
		}
	}
	v, err := d.Jobs.Submit(ctx, s)
	httpapi.SetAuditSubject(ctx, v.ID)
	return v, err
}
