package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"yr/gateway/client"
	"yr/pkg/yr"
)

// The output of `yr actors`.

func actorSystems(ctx context.Context, c *client.Client) (systems []string, _ error) {
	types, err := c.ActorTypes(ctx)
	for _, t := range types.Items {
		systems = append(systems, t.System)
	}
	return slices.Compact(systems), err
}

// FindActor parses SYSTEM/NAME, or a NAME whose system is unambiguous.
func FindActor(ctx context.Context, c *client.Client, text string) (yr.Actor, error) {
	system, name, both := strings.Cut(text, "/")
	if system == "" || both && name == "" || slices.Contains([]string{".", ".."}, name) || strings.Trim(system, ".") == "" {
		return yr.Actor{}, yr.E("find actor", yr.ParamInvalid, "%q is neither NAME nor SYSTEM/NAME", text)
	}
	if both {
		return yr.Actor{System: system, Name: name}, nil
	}
	systems, err := actorSystems(ctx, c)
	if err != nil {
		return yr.Actor{}, err
	}
	var found []yr.Actor
	for _, system := range systems {
		id := yr.Actor{System: system, Name: text}
		if _, err := c.Actor(ctx, id); err == nil || len(systems) == 1 {
			found = append(found, id)
		} else if !errors.Is(err, yr.InstanceNotFound) {
			return id, err
		}
	}
	if len(found) != 1 {
		return yr.Actor{}, yr.E("find actor", yr.InstanceNotFound, "%d systems have an actor %q; write SYSTEM/NAME as `yr actors list` shows them", len(found), text)
	}
	return found[0], nil
}

func actorTable[T any](out *Output, page yr.ActorPage[T], err error, more string, row func(T) []any, header ...any) error {
	if err != nil {
		return err
	}
	return out.Value(page, func() {
		var rows [][]any
		for _, v := range page.Items {
			rows = append(rows, row(v))
		}
		if out.Table(header, rows); page.More {
			out.Printf("there are more; see %s and --limit\n", more)
		}
	})
}

// ActorTypes shows the registered actor types and their hosts.
func ActorTypes(ctx context.Context, c *client.Client, out *Output) error {
	page, err := c.ActorTypes(ctx)
	for _, t := range page.Items {
		for _, warning := range t.Warnings {
			out.Warnf("actor %s/%s: %s", t.System, t.Name, warning)
		}
	}
	return actorTable(out, page, err, "", func(v yr.ActorTypeView) []any {
		return []any{v.System, v.Name, v.Kind, strings.Join(v.Hosts, " "), brief(strings.Join(v.Actions, " "), 80)}
	}, "SYSTEM", "TYPE", "KIND", "HOSTS", "ACTIONS")
}

// ListActors shows up to limit actors of each system. An empty list selects all systems.
func ListActors(ctx context.Context, c *client.Client, systems []string, after string, limit int, out *Output) (err error) {
	if len(systems) == 0 {
		systems, err = actorSystems(ctx, c)
	}
	all := yr.ActorPage[yr.ActorView]{Items: []yr.ActorView{}}
	for _, system := range systems {
		page, err := c.Actors(ctx, yr.Actor{System: system, Name: after}, limit)
		if err != nil {
			return err
		}
		all.Items, all.More = append(all.Items, page.Items...), all.More || page.More
	}
	return actorTable(out, all, err, "--after", func(v yr.ActorView) []any {
		return []any{v.String(), v.Type, v.Revision, v.Node}
	}, "ACTOR", "TYPE", "REVISION", "ACTIVE ON")
}

// ActorHistory shows revisions, the newest first.
func ActorHistory(ctx context.Context, c *client.Client, id yr.Actor, before uint64, limit int, out *Output) error {
	page, err := c.ActorHistory(ctx, id, before, limit)
	return actorTable(out, page, err, "--before", func(v yr.ActorRevision) []any {
		note := v.Error
		if v.From != 0 {
			note = fmt.Sprint("restores ", v.From)
		}
		// Rounded up, so that --at with this time finds the revision.
		saved := v.Time.Add(time.Millisecond - 1).Local().Format("2006-01-02T15:04:05.000Z07:00")
		return []any{v.Revision, saved, brief(string(v.State), 100), note}
	}, "REVISION", "SAVED", "STATE", "NOTE")
}

// DeadLetters shows stored messages that have used up their attempts.
func DeadLetters(ctx context.Context, c *client.Client, of yr.Actor, after string, limit int, out *Output) error {
	page, err := c.DeadLetters(ctx, of, after, limit)
	return actorTable(out, page, err, "--after "+page.Next, func(v yr.DeadLetter) []any {
		message := v.Action + " " + string(v.Payload)
		if v.Task != "" {
			message = "start task " + v.Task
		}
		reason, _, _ := strings.Cut(v.Error, "\n")
		return []any{v.String(), v.ID, brief(message, 60), v.Attempts, v.Time.Local().Format(time.RFC3339), brief(reason, 100)}
	}, "ACTOR", "ID", "MESSAGE", "ATTEMPTS", "FAILED", "ERROR")
}

// ActorResult shows what an action has returned.
func ActorResult(result json.RawMessage, out *Output) error {
	return out.Value(result, func() { out.Printf("%s\n", Lines(result)) })
}
