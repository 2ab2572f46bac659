package multinode

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	tasksapi "yr/gateway/tasks"
	"yr/workloads/tasks"
)

// Maximum lengths, in characters. They admit everything that the client sends.
const maxText, maxErrorText = 250_000, 16_384

// call is a request. resolve fills in the records that its path names.
type call struct {
	tasksapi.Request
	project *tasks.Project
	version *tasks.Version
	f       *tasks.Function
	v       *tasks.Invocation
	attempt int // an index
}

// resolve loads the records that the path names, and fails at the first that does not exist.
func (c *call) resolve() (err error) {
	if c.project, err = c.Controller.Catalog.Project(c.PathValue("project")); err != nil || c.PathValue("version") == "" {
		return err
	}
	c.version = c.findVersion()
	if c.version == nil {
		return tasks.ErrNoVersion
	}
	name, id := c.PathValue("function"), tasks.ID(c.PathValue("invocation"))
	if name == "" {
		return nil
	}
	at := slices.IndexFunc(c.version.Functions, func(f *tasks.Function) bool { return f.Name == name })
	if at < 0 {
		return tasks.ErrNoFunction
	}
	c.f = c.version.Functions[at]
	if id == "" {
		return nil
	}
	if !id.Valid() || id.Queue() != c.f.Queue {
		return tasks.ErrNoInvocation
	}
	if c.v, err = c.Controller.Reader.Get(c.Context(), id); err != nil || c.PathValue("execution") == "" {
		return err
	}
	c.attempt, err = attemptOf(c.v, c.PathValue("execution"))
	return err
}

// findVersion returns the version in the path. "latest" skips versions that yr.task declared, unless the project has no others.
func (c *call) findVersion() *tasks.Version {
	all, id := c.Controller.Catalog.Versions(c.project.Name), c.PathValue("version")
	latest := strings.EqualFold(id, "latest")
	for _, v := range all {
		if v.ID == id || latest && !v.Declared {
			return v
		}
	}
	if latest && len(all) > 0 {
		return all[0]
	}
	return nil
}

// executionID is the task's ID with the attempt number in place of the queue. runners/stock.py computes the same ID.
func executionID(id tasks.ID, index int) string {
	return fmt.Sprintf("exe-%08x%s", index+1, id.SortKey())
}

func attemptOf(v *tasks.Invocation, execution string) (int, error) {
	for i := range v.Attempts {
		if executionID(v.ID, i) == execution {
			return i, nil
		}
	}
	return 0, tasks.ErrNoAttempt
}

func (c *call) read(into any) error {
	if kind := c.Header.Get("Content-Type"); kind != "" && !strings.Contains(kind, "json") {
		return validate(false, "send application/json", "body")
	}
	if err := json.Unmarshal(c.Body, into); err != nil {
		return &fieldError{"json_invalid", []any{"body"}, fmt.Sprintf("%.200s", err)}
	}
	return nil
}

// count reads a query parameter that defaults to limit and is capped at limit.
func (c *call) count(name string, limit int) (int, error) {
	q := c.URL.Query()
	if !q.Has(name) {
		return limit, nil
	}
	n, err := strconv.Atoi(q.Get(name))
	return min(n, limit), validate(err == nil && n >= 0, "give a whole number, 0 or more", "query", name)
}

func optional(text *string, limit int, where ...any) error {
	if text == nil {
		return nil
	}
	return required(text, limit, where...)
}

func required(text *string, limit int, where ...any) error {
	return validate(text != nil && utf8.RuneCountInString(*text) <= limit, fmt.Sprintf("give a text of at most %d characters", limit), where...)
}

func valueOf(text *string) string {
	if text == nil {
		return ""
	}
	return *text
}
