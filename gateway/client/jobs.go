package client

import (
	"context"
	"io"
	"net/http"
	"net/url"
	"time"

	"yr/gateway/httpapi"
	"yr/pkg/yr"
)

// Submitted jobs.

const (
	jobsPath = "/yr/v1/jobs"

	// changeTimeout is longer than a node waits for its masters, so that the client receives the node's own error.
	changeTimeout = 30 * time.Second
)

// JobName identifies a job. An empty tenant is the default tenant.
type JobName struct {
	Tenant yr.Tenant
	ID     string
}

func (n JobName) path() string      { return jobsPath + "/" + url.PathEscape(n.ID) }
func (n JobName) query() url.Values { return Filter{Tenant: n.Tenant}.query() }

// Jobs lists submitted jobs, the newest first.
func (c *Client) Jobs(ctx context.Context, f Filter) (page httpapi.Page[yr.SubmissionView], err error) {
	return page, c.at.Get(ctx, jobsPath, f.query(), &page)
}

// SubmitJob returns when the cluster has taken a job.
func (c *Client) SubmitJob(ctx context.Context, s yr.Submission) (v yr.SubmissionView, err error) {
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	return v, c.at.Exchange(ctx, http.MethodPost, jobsPath, nil, s, &v)
}

// Job shows a job.
func (c *Client) Job(ctx context.Context, n JobName) (v yr.SubmissionView, err error) {
	return v, c.at.Get(ctx, n.path(), n.query(), &v)
}

// StopJob stops a job, waits a few seconds for it to end, and returns its state.
func (c *Client) StopJob(ctx context.Context, n JobName) (v yr.SubmissionView, err error) {
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	return v, c.at.Do(ctx, http.MethodPost, n.path()+"/stop", n.query(), &v)
}

// DeleteJob deletes a job that has ended, and returns its last state.
func (c *Client) DeleteJob(ctx context.Context, n JobName) (v yr.SubmissionView, err error) {
	return v, c.at.Do(ctx, http.MethodDelete, n.path(), n.query(), &v)
}

// JobLog copies a job's output to w. With follow, it continues until the job or ctx ends.
func (c *Client) JobLog(ctx context.Context, n JobName, follow bool, w io.Writer) error {
	q := n.query()
	if follow {
		q.Set("follow", "1")
	}
	resp, err := c.at.Stream(ctx, http.MethodGet, n.path()+"/log", q)
	if err != nil {
		return err
	}
	defer func() { _ = resp.Body.Close() }()
	if _, err = io.Copy(w, resp.Body); err != nil && ctx.Err() == nil {
		return yr.E("log of job "+n.ID, yr.Communication, "it broke off (%v), which does not end the job; `yr job logs -f %s` reads it again", err, n.ID)
	}
	return nil
}
