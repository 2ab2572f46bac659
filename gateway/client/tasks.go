package client

import (
	"context"
	"net/http"
	"net/url"
	"strconv"

	"yr/gateway/tasks/shapes"
	"yr/workloads/tasks"
)

// Durable tasks.

func askTasks[T any](ctx context.Context, c *Client, method, path string, q url.Values, body any) (answer T, err error) {
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	err = c.at.Exchange(ctx, method, shapes.Path+path, q, body, &answer)
	return answer, err
}

// TaskFilter chooses tasks. Empty fields choose all.
type TaskFilter struct {
	Project, Name, Version, State, Parent string
	Search                                string // in the key, and in the last error
	Limit                                 int
}

// Tasks lists up to f.Limit of them, the newest first. Next is set if there may be more.
func (c *Client) Tasks(ctx context.Context, f TaskFilter) (shapes.Page, error) {
	all := shapes.Page{Items: []tasks.View{}}
	for {
		page, err := askTasks[shapes.Page](ctx, c, http.MethodGet, "", url.Values{
			"project": {f.Project}, "name": {f.Name}, "version": {f.Version}, "state": {f.State}, "parent": {f.Parent}, "search": {f.Search},
			"from": {string(all.Next)}, "limit": {strconv.Itoa(min(f.Limit-len(all.Items), shapes.MaxPage))},
		}, nil)
		all.Items, all.Next = append(all.Items, page.Items...), page.Next
		if err != nil || page.Next == "" || len(all.Items) >= f.Limit {
			return all, err
		}
	}
}

// Task shows one, with its steps.
func (c *Client) Task(ctx context.Context, id string) (tasks.View, error) {
	return askTasks[tasks.View](ctx, c, http.MethodGet, "/"+url.PathEscape(id), url.Values{"steps": {"1"}}, nil)
}

// CancelTask asks for the end of one.
func (c *Client) CancelTask(ctx context.Context, id string) (tasks.View, error) {
	return askTasks[tasks.View](ctx, c, http.MethodPost, "/"+url.PathEscape(id)+"/cancel", nil, nil)
}

// RetryTask begins again one that has ended badly. If from names a step, that one and all later ones run again.
func (c *Client) RetryTask(ctx context.Context, id, from string) (tasks.View, error) {
	return askTasks[tasks.View](ctx, c, http.MethodPost, "/"+url.PathEscape(id)+"/retry", url.Values{"from": {from}}, nil)
}

func pauseOrResume(paused bool) string {
	if paused {
		return "/pause"
	}
	return "/resume"
}

// PauseTask keeps one from workers, or lets it continue.
func (c *Client) PauseTask(ctx context.Context, id string, paused bool) (tasks.View, error) {
	return askTasks[tasks.View](ctx, c, http.MethodPost, "/"+url.PathEscape(id)+pauseOrResume(paused), nil, nil)
}

// PauseFunction does the same for all tasks of a function.
func (c *Client) PauseFunction(ctx context.Context, project, name string, paused bool) (tasks.Project, error) {
	queue, err := askTasks[shapes.Queue](ctx, c, http.MethodGet, "/functions", url.Values{"project": {project}, "name": {name}}, nil)
	if err != nil {
		return tasks.Project{}, err
	}
	return askTasks[tasks.Project](ctx, c, http.MethodPost, "/functions"+pauseOrResume(paused), nil, queue)
}

// MoveTasks has up to tasks.MaxMoves tasks of one function continue with another version.
func (c *Client) MoveTasks(ctx context.Context, m tasks.Move) ([]tasks.Moved, error) {
	return askTasks[[]tasks.Moved](ctx, c, http.MethodPost, "/move", nil, m)
}

// SendEvent gives one an event. Its value is JSON, or empty. A further event with the same name and key is dropped.
func (c *Client) SendEvent(ctx context.Context, id, name, key string, value []byte) (tasks.View, error) {
	return askTasks[tasks.View](ctx, c, http.MethodPost, "/"+url.PathEscape(id)+"/events", nil, map[string]any{"name": name, "value": value, "key": key})
}

// TaskLog returns the part of a log behind another one.
func (c *Client) TaskLog(ctx context.Context, id string, last shapes.Log) (shapes.Log, error) {
	q := url.Values{"attempt": {strconv.Itoa(max(1, last.Attempt))}, "from": {strconv.Itoa(last.From)}}
	return askTasks[shapes.Log](ctx, c, http.MethodGet, "/"+url.PathEscape(id)+"/log", q, nil)
}

// Projects lists those of tasks.
func (c *Client) Projects(ctx context.Context) ([]tasks.Project, error) {
	return askTasks[[]tasks.Project](ctx, c, http.MethodGet, "/projects", nil, nil)
}

// Retain says how long a project keeps tasks that have ended.
func (c *Client) Retain(ctx context.Context, project string, retention tasks.Seconds) (tasks.Project, error) {
	return askTasks[tasks.Project](ctx, c, http.MethodPatch, "/projects", nil, tasks.Project{Name: project, Retention: retention})
}

// DeleteProject cancels its tasks; it goes when they have ended.
func (c *Client) DeleteProject(ctx context.Context, project string) (tasks.Project, error) {
	return askTasks[tasks.Project](ctx, c, http.MethodDelete, "/projects", url.Values{"name": {project}}, nil)
}
