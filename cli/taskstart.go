package cli

// `yr tasks start`.

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"yr/cli/pyproject"
	"yr/gateway/client"
	"yr/pkg/yr"
	"yr/workloads/tasks"
)

// TaskStart describes a start of a deployed task.
type TaskStart struct {
	client.TaskOptions
	Project   string   // may be empty
	Name      string   // NAME or PROJECT/NAME
	Arguments []string // VALUE or NAME=VALUE
	Wait      bool
}

// StartTask starts a task and prints its ID. With Wait it prints the result instead, and fails if the task does.
func StartTask(ctx context.Context, c *client.Client, s TaskStart, out *Output) error {
	input, shown, err := taskInput(s.Arguments)
	if err != nil {
		return err
	}
	queue, err := findQueue(ctx, c, s.Project, s.Name)
	if err != nil {
		return err
	}
	id, err := c.StartTask(ctx, queue, input, shown, s.TaskOptions)
	if err != nil {
		return err
	}
	if !s.Wait {
		return out.Value(map[string]any{"id": id}, func() { out.Printf("%s\n", id) })
	}
	ended, err := c.WaitForTask(ctx, id)
	if err != nil {
		return fmt.Errorf("task %s continues, but the wait for it has ended: %w", id, err)
	}
	if ended.State != tasks.Succeeded {
		return fmt.Errorf("task %s is %s: %s", id, ended.State, ended.Error)
	}
	if !json.Valid(ended.Output) {
		return fmt.Errorf("a Python program has started task %s with this key; `yr tasks show` has its result", id)
	}
	result := json.RawMessage(ended.Output)
	return out.Value(map[string]any{"id": id, "result": result}, func() { out.Printf("%s\n", Lines(result)) })
}

// findQueue finds a function in a project, or else in the current folder's application, or in the only
// project that has it.
func findQueue(ctx context.Context, c *client.Client, project, name string) (found tasks.Queue, _ error) {
	if project == "" && strings.Contains(name, "/") {
		project, name, _ = strings.Cut(name, "/")
	}
	if project != "" {
		return c.TaskQueue(ctx, project, name)
	}
	if own, err := pyproject.Name("."); err == nil && own != "" {
		if queue, err := c.TaskQueue(ctx, own, name); err == nil { // otherwise the search below finds it or says why not
			return queue, nil
		}
	}
	all, err := c.Projects(ctx)
	if err != nil {
		return 0, err
	}
	for _, p := range all {
		switch queue, err := c.TaskQueue(ctx, p.Name, name); {
		case errors.Is(err, yr.ObjectNotFound):
		case err != nil:
			return 0, err
		case project != "":
			return 0, ambiguous(name, project, p.Name)
		default:
			project, found = p.Name, queue
		}
	}
	if project == "" {
		return 0, tasks.About(name, tasks.ErrNoFunction)
	}
	return found, nil
}

var keywordArgument = regexp.MustCompile(`^[\pL_][\pL\pN_]*=`)

// taskInput encodes arguments as [args, kwargs], and in readable form. A value that is not JSON is a text, unless it
// begins like a list, an object or a quoted text.
func taskInput(arguments []string) (input []byte, shown string, err error) {
	args, kwargs := []json.RawMessage{}, map[string]json.RawMessage{}
	var readable []string
	for _, argument := range arguments {
		keyword := keywordArgument.FindString(argument)
		name, text := strings.TrimSuffix(keyword, "="), argument[len(keyword):]
		value := json.RawMessage(text)
		if !json.Valid(value) {
			if strings.IndexAny(text, `[{"`) == 0 {
				return nil, "", tasks.Invalid("the argument %.60q is not valid JSON; check its quotes", argument)
			}
			value, _ = json.Marshal(text) // cannot fail
		}
		switch {
		case name == "":
			args = append(args, value)
		case kwargs[name] != nil:
			return nil, "", tasks.Invalid("the argument %.60s is given twice", name)
		default:
			kwargs[name] = value
		}
		readable = append(readable, keyword+string(value))
	}
	input, err = json.Marshal([]any{args, kwargs})
	return input, strings.Join(readable, ", "), err
}
