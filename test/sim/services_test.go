package sim

// Services that echo their event, called synchronously and asynchronously, and the host that runs them.

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"sync"

	"yr/pkg/yr"
)

const (
	functionsPath = "/serverless/v1/functions"
	serviceCount  = 2
)

type serviceLoad struct {
	*simulation

	mu       sync.Mutex
	accepted map[string]acceptedRequest // asynchronous requests, by ID
}

type acceptedRequest struct {
	number int
	calm   bool
}

func newServiceLoad(s *simulation) *serviceLoad {
	for i := range serviceCount {
		function := map[string]any{
			"name": fmt.Sprint("0@demo@echo", i), "kind": "faas", "runtime": "python3", "handler": "echo.handle", "codePath": s.dir,
			"minInstance": i, "maxInstance": 3,
		}
		s.confirm("a service is registered", func(ctx context.Context) error {
			return s.user.request(ctx, s.anyNode(), http.MethodPost, functionsPath, function, nil)
		})
	}
	return &serviceLoad{simulation: s, accepted: map[string]acceptedRequest{}}
}

func (l *serviceLoad) operate(ctx context.Context, number int) error {
	path := fmt.Sprintf("/invocations/%s/demo/echo%d/", cmp.Or(l.chosen.tenant, yr.DefaultTenant), l.random.intN(serviceCount))
	if number%3 > 0 {
		var echo int
		err := l.user.request(ctx, l.anyNode(), http.MethodPost, path, number, &echo)
		if err == nil && echo != number {
			l.violationf("request %d has got the response of request %d", number, echo)
		}
		return err
	}
	calm := l.calm.Load()
	var reply struct{ RequestID string }
	if err := l.user.request(ctx, l.anyNode(), http.MethodPost, path, number, &reply, "X-Invoke-Type: async"); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.accepted[reply.RequestID] = acceptedRequest{number, calm}
	return nil
}

// verify allows an asynchronous request to fail in a fault, if its result says so.
func (l *serviceLoad) verify() {
	for id, request := range l.accepted {
		l.confirm(fmt.Sprint("asynchronous request ", request.number, " ends"), func(ctx context.Context) error {
			var result struct{ Status, Error string }
			if err := l.user.request(ctx, l.anyNode(), http.MethodGet, functionsPath+"/async-results/"+id, nil, &result); err != nil {
				return err
			}
			if result.Status == "completed" && l.ledger.hasRun("request %d", request.number) || result.Status == "failed" && !request.calm {
				return nil
			}
			return fmt.Errorf("%s: %+v", id, result)
		})
	}
}

type serviceHost struct{ *worker }

func (h serviceHost) call(method string, args arguments) any {
	if method != "handle" {
		return map[string]any{"interface": yr.InterfaceEvent, "runtime": "python3", "node": h.node.name}
	}
	event := argument[[]byte](args, 2)
	h.node.cluster.ledger.once(h.worker, "request %s", event)
	h.work()
	return event
}
