package multinode

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"yr/workloads/tasks"
	"yr/workloads/tasks/controller"
)

const pageLength = 50

type parent struct {
	Function string   `json:"function_name"`
	ID       tasks.ID `json:"invocation_id"`
}

// parentOf returns the parent with an ID, or nil if the ID belongs to no function of any project.
func (c *call) parentOf(id tasks.ID) (p *parent, err error) {
	if id.Valid() {
		var f *tasks.Function
		f, err = c.Controller.Function(c.Context(), id.Queue())
		if f != nil {
			p = &parent{f.Name, id}
		}
	}
	return p, err
}

func (c *call) parentExists(p parent) (bool, error) {
	known, err := c.parentOf(p.ID)
	return known != nil && *known == p, err
}

func createInvocation(c *call) (any, error) {
	var body struct {
		Input  *string `json:"input"`
		Parent *parent `json:"parent_invocation"`
	}
	err := c.read(&body)
	if err := cmp.Or(err, required(body.Input, maxText, "body", "input"), c.resolve()); err != nil {
		return nil, err
	}
	s := controller.Start{Queue: c.f.Queue, Inputs: [][]byte{[]byte(*body.Input)}}
	if body.Parent != nil {
		if known, err := c.parentExists(*body.Parent); !known {
			return nil, cmp.Or(err, tasks.ErrNoParent)
		}
		s.Parent = body.Parent.ID
	}
	return c.invocationResponse(c.Controller.StartOne(c.Context(), s))
}

func getInvocation(c *call) (any, error) {
	err := c.resolve()
	return c.invocationResponse(c.v, err)
}

func cancelInvocation(c *call) (any, error) {
	if err := c.resolve(); err != nil {
		return nil, err
	}
	return c.invocationResponse(c.Controller.Cancel(c.Context(), c.v.ID))
}

func (c *call) invocationResponse(v *tasks.Invocation, err error) (any, error) {
	if err != nil {
		return nil, err
	}
	executions := make([]fields, len(v.Attempts))
	for i := range executions {
		executions[i] = attemptJSON(v, i)
	}
	if reason := c.Controller.View(v).Reason; c.Controller.LacksNode(v) {
		executions = append(executions, pendingJSON(v, reason)) //nolint:makezero // the earlier elements are filled in
	}
	object := joined(fields{"input": textOf(v.Input), "executions": executions, "parent_invocation": nil}, namesJSON(c.f), specJSON(c.f), stateJSON(v))
	p, err := c.parentOf(v.Parent)
	if p != nil {
		switch now, err := c.Controller.Reader.Get(c.Context(), p.ID); {
		case err == nil:
			object["parent_invocation"] = joined(stateJSON(now), fields{"function_name": p.Function})
		case !errors.Is(err, tasks.ErrNoInvocation):
			return nil, err
		}
	}
	return object, err
}

func listInvocations(c *call) (any, error) {
	s, err := c.search()
	if err := cmp.Or(err, c.resolve()); err != nil {
		return nil, err
	}
	found, next, err := c.Controller.List(c.Context(), s)
	items := make([]fields, len(found))
	for i, view := range found {
		p, readErr := c.parentOf(view.Invocation.Parent)
		items[i], err = joined(stateJSON(view.Invocation), fields{"parent_invocation": p}), cmp.Or(err, readErr)
	}
	object := joined(namesJSON(c.f), fields{"invocations": items, "next_offset": nil})
	if next != nil {
		object["next_offset"] = fmt.Sprintf("%d,%s", next.Created.Time().Unix(), next.ID)
	}
	return object, err
}

func (c *call) search() (s controller.Search, err error) {
	q := c.URL.Query()
	status, of := q.Get("status"), parent{q.Get("parent_function_name"), tasks.ID(q.Get("parent_invocation_id"))}
	s.Limit, err = c.count("max_results", pageLength)
	err = cmp.Or(err, validate(status == "" || status == running || status == terminated, "give RUNNING or TERMINATED", "query", "status"))
	switch {
	case err != nil:
		return s, err
	case of.ID != "" && of.Function == "":
		return s, errParentFunction
	case of.ID == "" && of.Function != "":
		return s, errParentID
	case q.Has("initial_offset"):
		s.From, err = offset(q.Get("initial_offset"))
	}
	known, readErr := c.parentExists(of)
	possible := of.ID == "" || known
	s.Of = func(f *tasks.Function) bool { return possible && f.Queue == c.f.Queue }
	s.Match = func(v *tasks.Invocation) bool {
		// The cluster time in IDs may be behind the wall clock, so a position that was made from a date is too early.
		if fromDate := s.From != "" && s.From.Queue() == 0; fromDate && v.Created > s.From.Sequence() {
			return false
		}
		return (status == "" || status == statusOf(v)) && (of.ID == "" || of.ID == v.Parent)
	}
	return s, cmp.Or(err, readErr)
}

// offset reads "SECOND,ID". With a foreign ID the list begins at the end of that second.
func offset(text string) (tasks.ID, error) {
	left, right, cut := strings.Cut(text, ",")
	second, err := strconv.ParseInt(left, 10, 64)
	if !cut || err != nil {
		return "", errOffset
	}
	if id := tasks.ID(right); id.Valid() {
		return id, nil
	}
	return tasks.NewID(0, tasks.Time(-1).Add(min(tasks.Seconds(second)+1, 1<<40)), 0), nil
}
