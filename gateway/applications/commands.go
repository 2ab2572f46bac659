package applications

// The routes whose responses carry the output of commands.

import (
	"encoding/json"
	"net/http"
	"strings"

	"yr/gateway/httpapi"
	"yr/pkg/yr"
	"yr/workloads/applications"
	"yr/workloads/jobs"
)

// eventStream writes a response as lines of JSON.
type eventStream struct {
	w     http.ResponseWriter
	begun bool // the status 200 is sent
}

func (s *eventStream) send(e httpapi.ApplicationEvent) error {
	s.begun = true
	s.w.Header().Set("Content-Type", "application/x-ndjson")
	s.w.Header().Set("X-Accel-Buffering", "no")
	if err := json.NewEncoder(s.w).Encode(e); err != nil {
		return err
	}
	return http.NewResponseController(s.w).Flush()
}

// streaming reports an error by the status if no event has been sent, and otherwise as the last event.
func streaming(handle func(*eventStream, *http.Request, applications.ID) error) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		s := &eventStream{w: w}
		id, err := idOf(r)
		if err == nil {
			err = handle(s, r, id)
		}
		if err != nil && s.begun {
			httpapi.AuditLateFailure(r.Context(), err)
			_ = s.send(httpapi.ApplicationEvent{Error: &httpapi.Error{Code: yr.CodeOf(err), Message: err.Error()}})
		} else if err != nil {
			httpapi.Fail(w, err)
		}
	}
}

func (h Handler) deploy(s *eventStream, r *http.Request, id applications.ID) error {
	follow, err := httpapi.Flag(r.URL.Query(), "follow")
	if err != nil {
		return err
	}
	req, err := h.readRelease(r)
	if err != nil {
		return err
	}
	if follow {
		req.Progress = func(text string) { // a failed write cancels the request
			_ = s.send(httpapi.ApplicationEvent{CommandOutput: httpapi.CommandOutput{Stderr: []byte(text)}})
		}
	}
	req.UsesAppData = h.Packages.UsesAppData(r.Context(), id.Tenant, req.Package)
	outcome, err := h.Applications.Deploy(r.Context(), id, req)
	outcome = h.withWrittenFiles(r.Context(), id.Tenant, outcome)
	switch {
	case err != nil:
		return err
	case follow:
		return s.send(httpapi.ApplicationEvent{Outcome: &outcome})
	}
	httpapi.JSON(s.w, outcome)
	return nil
}

func (h Handler) run(s *eventStream, r *http.Request, id applications.ID) error {
	var c httpapi.SandboxCommand
	if err := read(r, &c); err != nil {
		return err
	}
	httpapi.SetAuditSubject(r.Context(), strings.Join(c.Argv[:min(1, len(c.Argv))], "")) // arguments may be passwords
	command := jobs.Command{Argv: c.Argv, Terminal: c.Terminal, Rows: c.Rows, Columns: c.Columns}
	_, err := h.Applications.Run(r.Context(), id, command, func(driver string, out jobs.Output) error {
		return s.send(httpapi.ApplicationEvent{Command: driver, CommandOutput: httpapi.CommandOutput(out)})
	})
	return err
}

func (h Handler) input(r *http.Request, id applications.ID) (any, error) {
	var in httpapi.CommandInput
	if err := read(r, &in); err != nil {
		return nil, err
	}
	if in.Kill {
		return nil, yr.E("send input", yr.ParamInvalid, "kill is not offered; close the connection that started the command")
	}
	client, err := h.Client(r.Context(), id.Tenant)
	if err != nil {
		return nil, err
	}
	input := jobs.Input{Data: in.Data, Close: in.Close, Rows: in.Rows, Columns: in.Columns}
	return jobs.WriteInput(r.Context(), client, r.PathValue("id"), input)
}
