//go:build linux && !client

package cli

import (
	"context"
	"strings"

	"yr/gateway/client"
	"yr/pkg/session"
	"yr/pkg/yr"
)

type healthView struct {
	Status     string            `json:"status"`
	StartTime  string            `json:"start_time"`
	SessionID  string            `json:"session_id"`
	Components []componentHealth `json:"components"`

	SecondLevel yr.SecondLevelView `json:"second_level,omitzero"`
	Findings    []yr.Finding       `json:"findings,omitempty"`
}

type componentHealth struct {
	Name         string `json:"name"`
	Status       string `json:"status"`
	PID          int    `json:"pid"`
	RestartCount int    `json:"restart_count"`
}

// Health shows whether the components run. They share a process, so they live or
// die together, and they run when the daemon answers. The daemon's findings and the state of the second level
// are shown beside them; they leave the node healthy, since a restart would not help.
func Health(ctx context.Context, f *session.File, out *Output) (healthy bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	c := client.Unix(f.APISocket)
	defer c.Close()
	healthy = f.Alive() && c.Healthy(ctx) == nil
	state := "STOPPED"
	if healthy {
		state = "RUNNING"
	}
	v := healthView{Status: state, StartTime: f.StartTime, SessionID: f.SessionID}
	for _, name := range f.Names() {
		c := f.Components[name]
		v.Components = append(v.Components, componentHealth{name, state, c.PID, c.RestartCount})
	}
	if health, err := c.Health(ctx); err == nil {
		v.Findings = health.Findings
	} else if healthy {
		v.Findings = []yr.Finding{FindingsUnknown(err)}
	}
	if data, err := c.DataSystem(ctx); err == nil {
		v.SecondLevel = data.SecondLevel
	}
	return healthy, out.Value(v, func() {
		out.Printf("System Status: %s\nStart Time: %s\nSession ID: %s\nComponents:\n", v.Status, v.StartTime, v.SessionID)
		for _, c := range v.Components {
			out.Printf("  %s  %s (PID: %d) (Restart Count: %d)\n", c.Name, c.Status, c.PID, c.RestartCount)
		}
		for _, f := range v.Findings {
			kind := "Warning"
			if f.Problem {
				kind = "Problem"
			}
			out.Printf("%s: %s\n  %s\n", kind, Message(f.Found), Message(f.Advice))
		}
		if l := v.SecondLevel; l.Error != "" {
			out.Printf("Second Level: FAILING: %s\n", l.Error)
		} else if l.Kind != "" {
			out.Printf("Second Level: %s\n", strings.TrimSpace(l.Kind+" "+l.Place))
		}
		if n := v.SecondLevel.Unsaved; n > 0 {
			out.Printf("  %d written-back values could not be saved; write them again (the log names their keys)\n", n)
		}
	})
}

// FindingsUnknown is shown in place of the findings of a daemon that runs and does not report them.
func FindingsUnknown(cause error) yr.Finding {
	return yr.Finding{
		Check: "node", Found: "the daemon's findings cannot be read: " + cause.Error(),
		Advice: "try again; a node of version 0.1.0 reports none",
	}
}
