package apps

import (
	"context"
	"net/http"
	"net/url"
	"strconv"

	"yr/gateway/httpapi"
	"yr/workloads/appspec"
)

// The methods here take the ID of a trigger's application, whose Name is empty for a trigger without one.

func (c *Client) trigger(ctx context.Context, method string, app appspec.ID, path string, q url.Values, into any) error {
	if app.Name != "" {
		q.Set("application", app.Name)
	}
	at := c.at.With(http.Header{"X-Tenant-Id": {string(app.Tenant)}})
	return at.Exchange(ctx, method, httpapi.TriggersPath+path, q, nil, into)
}

// Triggers lists the triggers of an application, of a tenant, or all that the token may see.
func (c *Client) Triggers(ctx context.Context, app appspec.ID) (page httpapi.Page[appspec.TriggerView], err error) {
	return page, c.trigger(ctx, http.MethodGet, app, "", wholeList(), &page)
}

// TriggerDeadLetters returns a page of the dead letters after a number.
func (c *Client) TriggerDeadLetters(ctx context.Context, app appspec.ID, name string, after uint64) (page appspec.TriggerDeadLetters, err error) {
	q := url.Values{"after": {strconv.FormatUint(after, 10)}}
	return page, c.trigger(ctx, http.MethodGet, app, "/"+url.PathEscape(name)+"/dead-letters", q, &page)
}

// DiscardTriggerDeadLetters deletes the dead letters up to a number, and returns how many.
func (c *Client) DiscardTriggerDeadLetters(ctx context.Context, app appspec.ID, name string, through uint64) (count int, err error) {
	q := url.Values{"through": {strconv.FormatUint(through, 10)}}
	return count, c.trigger(ctx, http.MethodDelete, app, "/"+url.PathEscape(name)+"/dead-letters", q, &count)
}
