package client

import (
	"context"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"yr/gateway/httpapi"
	"yr/pkg/yr"
	"yr/workloads/tasks"
)

// Durable tasks.

func taskRequest[T any](ctx context.Context, c *Client, method, path string, q url.Values, body any) (response T, err error) {
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	err = c.at.Exchange(ctx, method, httpapi.TasksPath+path, q, body, &response)
	return response, err
}

// TaskFilter chooses tasks. Empty fields choose all.
type TaskFilter struct {
	Project, Name, Version, State, Parent string
	Search                                string // in the key, and in the last error
	Limit                                 int
	Tenant                                yr.Tenant // whose name for a project Project is
}

// Tasks lists up to f.Limit tasks, the newest first. Next is set if there may be more.
func (c *Client) Tasks(ctx context.Context, f TaskFilter) (httpapi.TaskPage, error) {
	if f.Tenant != "" {
		c = &Client{at: c.at.With(http.Header{"X-Tenant-Id": {string(f.Tenant)}})}
	}
	all := httpapi.TaskPage{Items: []tasks.View{}}
	for {
		page, err := taskRequest[httpapi.TaskPage](ctx, c, http.MethodGet, "", url.Values{
			"project": {f.Project}, "name": {f.Name}, "version": {f.Version}, "state": {f.State}, "parent": {f.Parent}, "search": {f.Search},
			"from": {string(all.Next)}, "limit": {strconv.Itoa(min(f.Limit-len(all.Items), httpapi.MaxTaskPage))},
		}, nil)
		all.Items, all.Next = append(all.Items, page.Items...), page.Next
		if err != nil || page.Next == "" || len(all.Items) >= f.Limit {
			return all, err
		}
	}
}

// Task returns a task with its steps.
func (c *Client) Task(ctx context.Context, id string) (tasks.View, error) {
	return taskRequest[tasks.View](ctx, c, http.MethodGet, "/"+url.PathEscape(id), url.Values{"steps": {"1"}}, nil)
}

// CancelTask requests the cancellation of a task.
func (c *Client) CancelTask(ctx context.Context, id string) (tasks.View, error) {
	return taskRequest[tasks.View](ctx, c, http.MethodPost, "/"+url.PathEscape(id)+"/cancel", nil, nil)
}

// RetryTask retries a task that did not succeed. If from names a step, that step and all later ones run again.
func (c *Client) RetryTask(ctx context.Context, id, from string) (tasks.View, error) {
	return taskRequest[tasks.View](ctx, c, http.MethodPost, "/"+url.PathEscape(id)+"/retry", url.Values{"from": {from}}, nil)
}

// UndoTask runs the undo calls that an unsuccessful task has left.
func (c *Client) UndoTask(ctx context.Context, id string) (tasks.View, error) {
	return taskRequest[tasks.View](ctx, c, http.MethodPost, "/"+url.PathEscape(id)+"/undo", nil, nil)
}

func pauseOrResume(paused bool) string {
	if paused {
		return "/pause"
	}
	return "/resume"
}

// PauseTask pauses or resumes a task.
func (c *Client) PauseTask(ctx context.Context, id string, paused bool) (tasks.View, error) {
	return taskRequest[tasks.View](ctx, c, http.MethodPost, "/"+url.PathEscape(id)+pauseOrResume(paused), nil, nil)
}

// PauseFunction pauses or resumes all tasks of a function.
func (c *Client) PauseFunction(ctx context.Context, project, name string, paused bool) (tasks.Project, error) {
	queue, err := c.TaskQueue(ctx, project, name)
	if err != nil {
		return tasks.Project{}, err
	}
	return taskRequest[tasks.Project](ctx, c, http.MethodPost, "/functions"+pauseOrResume(paused), nil, httpapi.TaskQueue{Queue: queue})
}

// MoveTasks moves up to tasks.MaxMoves tasks of one function to another version.
func (c *Client) MoveTasks(ctx context.Context, m tasks.Move) ([]tasks.Moved, error) {
	return taskRequest[[]tasks.Moved](ctx, c, http.MethodPost, "/move", nil, m)
}

// SendEvent sends an event to a task. The value is JSON or empty. A later event with the same name and key is dropped.
func (c *Client) SendEvent(ctx context.Context, id, name, key string, value []byte) (tasks.View, error) {
	return taskRequest[tasks.View](ctx, c, http.MethodPost, "/"+url.PathEscape(id)+"/events", nil, map[string]any{"name": name, "value": value, "key": key})
}

// TaskLog returns the part of a task's log that follows last.
func (c *Client) TaskLog(ctx context.Context, id string, last httpapi.TaskLog) (httpapi.TaskLog, error) {
	q := url.Values{"attempt": {strconv.Itoa(max(1, last.Attempt))}, "from": {strconv.Itoa(last.From)}}
	return taskRequest[httpapi.TaskLog](ctx, c, http.MethodGet, "/"+url.PathEscape(id)+"/log", q, nil)
}

// Projects lists the projects of tasks.
func (c *Client) Projects(ctx context.Context) ([]tasks.Project, error) {
	return taskRequest[[]tasks.Project](ctx, c, http.MethodGet, "/projects", nil, nil)
}

// SetRetention sets how long a project keeps tasks that have ended.
func (c *Client) SetRetention(ctx context.Context, project string, retention tasks.Seconds) (tasks.Project, error) {
	return taskRequest[tasks.Project](ctx, c, http.MethodPatch, "/projects", nil, tasks.Project{Name: project, Retention: retention})
}

// DeleteProject cancels a project's tasks. The project is deleted once they have ended.
func (c *Client) DeleteProject(ctx context.Context, project string) (tasks.Project, error) {
	return taskRequest[tasks.Project](ctx, c, http.MethodDelete, "/projects", url.Values{"name": {project}}, nil)
}

// TaskQueue finds the queue of a function's latest version.
func (c *Client) TaskQueue(ctx context.Context, project, name string) (tasks.Queue, error) {
	q := url.Values{"project": {project}, "name": {name}}
	found, err := taskRequest[httpapi.TaskQueue](ctx, c, http.MethodGet, "/functions", q, nil)
	return found.Queue, err
}

// TaskOptions are the options of one start.
type TaskOptions struct {
	Key, Group string
	Priority   int
	Delay      time.Duration
}

// StartTask starts a task. input is the JSON [args, kwargs], and shown is its readable form.
func (c *Client) StartTask(ctx context.Context, queue tasks.Queue, input []byte, shown string, o TaskOptions) (tasks.ID, error) {
	ids, err := taskRequest[[1]tasks.ID](ctx, c, http.MethodPost, "", nil, map[string]any{
		"queue": queue, "inputs": [][]byte{input}, "shown": []string{shown},
		"key": o.Key, "group": o.Group, "priority": o.Priority, "delay": o.Delay.Seconds(),
	})
	return ids[0], err
}

// WaitForTask returns once a task has ended.
func (c *Client) WaitForTask(ctx context.Context, id tasks.ID) (httpapi.TaskResult, error) {
	wait := httpapi.TaskWait{IDs: []tasks.ID{id}, Seconds: 5}
	for {
		results, err := taskRequest[[1]httpapi.TaskResult](ctx, c, http.MethodPost, "/wait", nil, wait)
		if err != nil || results[0].ID != "" {
			return results[0], err
		}
	}
}

// Schedules lists the schedules of a project, or of all projects.
func (c *Client) Schedules(ctx context.Context, query url.Values) ([]tasks.ScheduleView, error) {
	return taskRequest[[]tasks.ScheduleView](ctx, c, http.MethodGet, "/schedules", query, nil)
}

// ScheduleAction is an operation on a schedule.
type ScheduleAction string

// The operations on a schedule.
const (
	PauseSchedule  ScheduleAction = "pause"
	ResumeSchedule ScheduleAction = "resume"
	RunSchedule    ScheduleAction = "run"
	DeleteSchedule ScheduleAction = "delete"
)

// ChangeSchedule applies an action to a schedule.
func (c *Client) ChangeSchedule(ctx context.Context, action ScheduleAction, project, name string) (tasks.ScheduleView, error) {
	method, path := http.MethodPost, "/schedules/"+string(action)
	if action == DeleteSchedule {
		method, path = http.MethodDelete, "/schedules"
	}
	return taskRequest[tasks.ScheduleView](ctx, c, method, path, url.Values{"project": {project}, "name": {name}}, nil)
}
