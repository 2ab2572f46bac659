package multinode

import (
	"bytes"
	"cmp"
	"strconv"

	"yr/workloads/tasks"
)

// The routes of executions, which is multinode's word for attempts.

const maxLines = 250

func getExecution(c *call) (any, error) {
	err := c.resolve()
	return c.executionResponse(c.v, err)
}

func (c *call) executionResponse(v *tasks.Invocation, err error) (any, error) {
	if err != nil {
		return nil, err
	}
	return joined(attemptJSON(v, c.attempt), namesJSON(c.f), specJSON(c.f), fields{
		"invocation_id": v.ID, "input": textOf(v.Input), "cancellation_request_time": seconds(v.Cancelled), "invocation_creation_time": seconds(v.Created),
	}), nil
}

func (c *call) change(event func(*tasks.Invocation, *tasks.Attempt, tasks.Time) error) (any, error) {
	if err := c.resolve(); err != nil {
		return nil, err
	}
	index := c.attempt
	return c.executionResponse(c.Controller.Change(c.Context(), c.v.ID, func(v *tasks.Invocation, now tasks.Time) error {
		if index >= len(v.Attempts) { // the attempt was withdrawn meanwhile
			return tasks.ErrNoAttempt
		}
		return event(v, &v.Attempts[index], now)
	}))
}

func (c *call) report(outcome tasks.State, output, failure *string) (any, error) {
	return c.change(func(v *tasks.Invocation, a *tasks.Attempt, now tasks.Time) error {
		return v.Report(a, outcome, []byte(valueOf(output)), valueOf(failure), now)
	})
}

func startExecution(c *call) (any, error) {
	return c.change(func(_ *tasks.Invocation, a *tasks.Attempt, now tasks.Time) error { return a.Start(now) })
}

func updateExecution(c *call) (any, error) {
	var body struct {
		Output *string `json:"latest_output"`
	}
	err := c.read(&body)
	if err := cmp.Or(err, required(body.Output, maxText, "body", "latest_output")); err != nil {
		return nil, err
	}
	return c.report("", body.Output, nil)
}

func finishExecution(c *call) (any, error) {
	var body struct {
		Outcome string  `json:"outcome"`
		Output  *string `json:"final_output"`
		Error   *string `json:"error_message"`
	}
	err := c.read(&body)
	var outcome tasks.State
	for state, word := range outcomes {
		if word == body.Outcome {
			outcome = state
		}
	}
	err = cmp.Or(err, validate(outcome != "", "give SUCCEEDED, FAILED or ABORTED", "body", "outcome"),
		optional(body.Output, maxText, "body", "final_output"), optional(body.Error, maxErrorText, "body", "error_message"),
		validate((body.Error != nil) == (outcome == tasks.Failed), "give it with FAILED, and only then", "body", "error_message"))
	if err != nil {
		return nil, err
	}
	return c.report(outcome, body.Output, body.Error)
}

// getLogs returns lines of an attempt's log. Offsets count bytes.
func getLogs(c *call) (any, error) {
	limit, err := c.count("max_lines", maxLines)
	if err := cmp.Or(err, c.resolve()); err != nil {
		return nil, err
	}
	from, err := strconv.ParseInt(cmp.Or(c.URL.Query().Get("initial_offset"), "0"), 10, 32)
	if err != nil || from < 0 {
		return nil, errOffset
	}
	text, err := c.Controller.Reader.Log(c.Context(), c.v.ID, c.attempt+1, from)
	a, lines := &c.v.Attempts[c.attempt], []string{}
	for line := range bytes.Lines(text) {
		bare, complete := bytes.CutSuffix(line, []byte("\n"))
		if len(lines) == limit || !complete && a.Ended == 0 {
			break
		}
		lines, from = append(lines, string(bare)), from+int64(len(line))
	}
	object := joined(namesJSON(c.f), fields{"invocation_id": c.v.ID, "execution_id": executionID(c.v.ID, c.attempt), "log_lines": lines, "next_offset": nil})
	if a.Worker != "" {
		object["next_offset"] = strconv.FormatInt(from, 10)
	}
	return object, err
}
