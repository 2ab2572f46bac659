package sim

// An application with two triggers on one replicated stream. One starts tasks, and the other feeds an actor.

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"

	"yr/gateway/httpapi"
	sdk "yr/sdk/go/yr"
	"yr/workloads/actors/workers"
	"yr/workloads/appspec"
	"yr/workloads/parts"
	"yr/workloads/tasks"
)

const triggerApplication, triggerStream = "ledger", "orders"

// ledgerParts is what the loader finds in the module "ledger". The host of its task fails a second first attempt.
var ledgerParts = parts.Description{
	Tasks: []parts.Task{{
		Name: "note", Entry: "ledger:note", Policy: tasks.Policy{Concurrency: 1, Crashes: 100, Backoff: 0.1, MaxBackoff: 1, Grace: 1},
	}},
	Actors: []parts.Actor{{
		Entry: "ledger:List", Class: workers.Class{Name: "List", Actions: []string{"add"}, Idle: 60, Attempts: 100},
	}},
}

type triggerLoad struct {
	*simulation

	mu   sync.Mutex
	sent []int // acknowledged by the stream
}

func newTriggerLoad(s *simulation) *triggerLoad {
	source := appspec.Source{Stream: triggerStream}
	uri, content := zipped(triggerApplication)
	request := appspec.Request{Manifest: appspec.Manifest{
		Package: uri, Runtime: "python3", Entries: []appspec.Entry{{Name: "ledger"}},
		Triggers: []appspec.Trigger{
			{Name: "notes", Source: source, Envelope: true, Task: "note"},
			{Name: "list", Source: source, Envelope: true, Sinks: []appspec.Sink{{Actor: "List", Method: "add", Name: "all"}}},
		},
	}}
	l := &triggerLoad{simulation: s}
	s.confirm("the triggers are released", func(ctx context.Context) error {
		if err := s.user.request(ctx, s.founder, http.MethodPut, packagePath(uri), content, nil); err != nil {
			return err
		}
		return s.user.request(ctx, s.founder, http.MethodPost, httpapi.ApplicationsPath+"/ledger/releases", request, nil)
	})
	s.confirm("the triggers have subscribed", func(ctx context.Context) error { return l.checkCaughtUp(ctx, 0) })
	return l
}

func (l *triggerLoad) operate(ctx context.Context, number int) error {
	return l.anyNode().inProgram(ctx, func(ctx context.Context, c *sdk.Client) error {
		p, err := c.Data().Producer(ctx, triggerStream, replicatedOptions)
		if err != nil {
			return err
		}
		defer p.Close()
		if err := errors.Join(p.Send(ctx, fmt.Append(nil, number)), p.Flush(ctx)); err != nil {
			return err
		}
		l.mu.Lock()
		defer l.mu.Unlock()
		l.sent = append(l.sent, number)
		return nil
	})
}

// checkCaughtUp fails unless both triggers have taken exactly count elements, and no more wait.
func (l *triggerLoad) checkCaughtUp(ctx context.Context, count uint64) error {
	var page httpapi.Page[appspec.TriggerView]
	if err := l.user.request(ctx, l.anyNode(), http.MethodGet, httpapi.TriggersPath, nil, &page); err != nil {
		return err
	}
	isBehind := func(v appspec.TriggerView) bool {
		return v.Lag != 0 || v.DeadLetters > 0 || v.Messages != count
	}
	if len(page.Items) != 2 || slices.ContainsFunc(page.Items, isBehind) {
		return fmt.Errorf("expected %d messages: %+v", count, page.Items)
	}
	return nil
}

func (l *triggerLoad) verify() {
	var list [][1]struct {
		Value    json.RawMessage
		Position string
	}
	l.confirm("the actor has every element of the trigger's stream", func(ctx context.Context) error {
		if err := l.user.request(ctx, l.anyNode(), http.MethodPost, "/actors/ledger.List/all/get_state", nil, &list); err != nil {
			return err
		}
		return l.checkCaughtUp(ctx, uint64(len(list)))
	})
	arrived := map[string]bool{}
	for i, element := range list {
		if arrived[string(element[0].Value)] = true; element[0].Position != fmt.Sprint(triggerStream, "/", i+1) {
			l.violationf("the trigger's actor got %s as its message %d", element[0].Position, i+1)
		}
	}
	if at := slices.IndexFunc(l.sent, func(number int) bool { return !arrived[fmt.Sprint(number)] }); at >= 0 {
		l.violationf("the trigger's actor never got %d", l.sent[at])
	}
	for l.countTasks("succeeded") < len(list) { // one worker runs them, so each gets the time of one confirmation
		before := l.countTasks("succeeded")
		l.confirm("another of the trigger's tasks succeeds", func(context.Context) error {
			if now := l.countTasks("succeeded"); now == before && now < len(list) {
				return fmt.Errorf("%d of %d have succeeded", now, len(list))
			}
			return nil
		})
	}
	if started := l.countTasks(""); started != len(list) {
		l.violationf("the trigger has started %d tasks for %d elements", started, len(list))
	}
}

func (l *triggerLoad) countTasks(state string) (count int) {
	for from, more := tasks.ID(""), true; more; more = from != "" {
		var page httpapi.TaskPage
		path := fmt.Sprintf("%s?project=ledger&limit=%d&state=%s&from=%s", httpapi.TasksPath, httpapi.MaxTaskPage, state, from)
		l.confirm("the trigger's tasks are listed", func(ctx context.Context) error {
			return l.user.request(ctx, l.anyNode(), http.MethodGet, path, nil, &page)
		})
		count, from = count+len(page.Items), page.Next
	}
	return count
}

func isLedger(text string) bool { return strings.Contains(text, triggerApplication) }
