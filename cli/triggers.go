package cli

// yr triggers.

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"strings"

	"yr/gateway/client"
	"yr/gateway/client/apps"
	"yr/pkg/yr"
	"yr/workloads/appspec"
)

// Triggers is the target of the commands about triggers. An empty Tenant is that of the token.
type Triggers struct {
	Tenant yr.Tenant
	Client *client.Client
	Out    *Output
}

// List prints a row for each trigger.
func (t Triggers) List(ctx context.Context) error {
	page, err := apps.Of(t.Client).Triggers(ctx, appspec.ID{Tenant: t.Tenant})
	if err != nil {
		return err
	}
	var rows [][]any
	for _, v := range page.Items {
		name := strings.TrimPrefix(v.Application+"/"+v.Name, "/")
		rows = append(rows, []any{name, v.Tenant, v.Source, v.Target, v.Node, lagOf(v), v.Messages, v.DeadLetters, v.Error})
	}
	header := []any{"NAME", "TENANT", "SOURCE", "TARGET", "NODE", "LAG", "MESSAGES", "DEAD", "ERROR"}
	return t.Out.Value(page, func() { t.Out.Table(header, rows) })
}

func lagOf(v appspec.TriggerView) string {
	if v.Lag < 0 {
		return "unknown"
	}
	return strconv.FormatInt(v.Lag, 10)
}

func describeTrigger(v appspec.TriggerView) string {
	text := fmt.Sprintf("%s to %s, lag %s", v.Source, v.Target, lagOf(v))
	if v.DeadLetters > 0 {
		text += fmt.Sprintf(", dead letters %d", v.DeadLetters)
	}
	return text
}

// split reads APPLICATION/NAME, or the NAME of a trigger without an application.
func (t Triggers) split(path string) (application appspec.ID, name string) {
	if app, name, found := strings.Cut(path, "/"); found {
		return appspec.ID{Tenant: t.Tenant, Name: app}, name
	}
	return appspec.ID{Tenant: t.Tenant}, path
}

// DeadLetters prints a page of the dead letters after a number.
func (t Triggers) DeadLetters(ctx context.Context, path string, after uint64) error {
	app, name := t.split(path)
	page, err := apps.Of(t.Client).TriggerDeadLetters(ctx, app, name, after)
	if err != nil {
		return err
	}
	var rows [][]any
	for _, letter := range page.Items {
		body := fmt.Sprintf("%.40q", letter.Body)
		rows = append(rows, []any{letter.Number, age(letter.Time), cmp.Or(letter.Position, "-"), body, letter.Error})
	}
	return t.Out.Value(page, func() {
		t.Out.Table([]any{"NUMBER", "AGE", "POSITION", "BODY", "ERROR"}, rows)
		if page.More {
			t.Out.Notef("There are more; add --after %d", page.Items[len(page.Items)-1].Number)
		}
	})
}

// Discard deletes the dead letters up to a number.
func (t Triggers) Discard(ctx context.Context, path string, through uint64) error {
	app, name := t.split(path)
	count, err := apps.Of(t.Client).DiscardTriggerDeadLetters(ctx, app, name, through)
	if err != nil {
		return err
	}
	return t.Out.Value(count, func() { t.Out.Printf("dead letters discarded: %d\n", count) })
}
