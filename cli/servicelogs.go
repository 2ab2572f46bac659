package cli

import (
	"bytes"
	"context"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"yr/gateway/client"
	"yr/gateway/httpapi"
	"yr/pkg/retry"
	"yr/pkg/yr"
)

// Merges the output of all instances of a deployed function into one log.

// newInstancesEvery is the interval at which a followed function's instances are listed.
const newInstancesEvery = time.Second

// deployed is a function, or all functions of a service.
type deployed struct {
	yr.URN
	functions []yr.URN
}

// findDeployed resolves a name to a function, or else to a service. The result has no functions if neither exists.
func findDeployed(ctx context.Context, c *client.Client, name string, tenant yr.Tenant) (service deployed) {
	function, err := FunctionName(name, tenant)
	if err != nil {
		return service
	}
	service.URN = yr.URN{Tenant: function.Tenant, Name: yr.ServiceName(name, "")}
	for offset := 0; ; {
		page, err := c.Services(ctx, client.Filter{Tenant: function.Tenant, Offset: offset})
		for _, v := range page.Items {
			u, _ := yr.ParseURN(v.URN)
			if httpapi.MatchURN(function)(u) {
				return deployed{function, []yr.URN{function}}
			}
			u.Version = ""
			if httpapi.MatchURN(service.URN)(u) && !slices.Contains(service.functions, u) {
				service.functions = append(service.functions, u)
			}
		}
		if offset += len(page.Items); err != nil || len(page.Items) == 0 || offset >= page.Total {
			return service
		}
	}
}

// serviceLogs prints the logs of instances, the most recently written log last. Each line starts with its worker's ID.
func serviceLogs(ctx context.Context, c *client.Client, d deployed, opt client.LogOptions, out *Output) error {
	ctx, cancel := context.WithCancel(ctx)
	var following sync.WaitGroup
	defer following.Wait()
	defer cancel()
	var mu sync.Mutex // guards out
	show := func(worker string, opt client.LogOptions) {
		lines := &prefixWriter{to: out.Out, mu: &mu, label: worker + " | "}
		err := c.Logs(ctx, worker, opt, lines)
		if lines.finish(); err != nil && ctx.Err() == nil {
			mu.Lock()
			defer mu.Unlock()
			out.Warnf("%v", err)
		}
	}
	u, seen, hasEarlier := d.URN, map[string]bool{}, false
	for first := true; ; first = false {
		page, err := c.ServiceLogs(ctx, u)
		if err != nil && ctx.Err() == nil {
			return err
		}
		if first {
			hasEarlier = printEarlier(ctx, c, d, page.Items, opt, out)
			for _, n := range page.Unreachable {
				out.Warnf("the logs on node %s are missing: %s", n.Node, n.Reason)
			}
		}
		for _, in := range slices.Backward(page.Items) {
			if seen[in.Worker] {
				continue
			}
			seen[in.Worker] = true
			if own := opt; opt.Follow && in.Alive { // opt changes below
				following.Go(func() { show(in.Worker, own) })
			} else {
				show(in.Worker, opt)
			}
		}
		if !opt.Follow {
			if len(seen) == 0 && !hasEarlier {
				out.Warnf("no instance of %s in Python has printed anything; for Java and C++ name one of `yr list instances`", strings.TrimSuffix(shortName(u), "/"))
			}
			return nil
		}
		opt.Tail = -1 // all output of later instances is new
		if !retry.Sleep(ctx, newInstancesEvery) {
			return nil
		}
	}
}

// prefixWriter writes complete lines, each prefixed with a label.
type prefixWriter struct {
	to    io.Writer
	mu    *sync.Mutex
	label string
	begun []byte
}

// Write implements io.Writer.
func (l *prefixWriter) Write(p []byte) (int, error) {
	l.begun = append(l.begun, p...)
	if bytes.IndexByte(p, '\n') < 0 {
		return len(p), nil
	}
	end := bytes.LastIndexByte(l.begun, '\n') + 1
	var text []byte
	for line := range bytes.Lines(l.begun[:end]) {
		text = append(append(text, l.label...), line...)
	}
	l.begun = l.begun[end:]
	l.mu.Lock()
	defer l.mu.Unlock()
	_, err := l.to.Write(text)
	return len(p), err
}

func (l *prefixWriter) finish() {
	if len(l.begun) > 0 {
		_, _ = l.Write([]byte("\n"))
	}
}
