package harness

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"time"

	"yr/pkg/session"
)

// Check returns an error if the daemon has a broken invariant. It may be called while work runs, and from any
// goroutine. A daemon that is paused or has ended passes at once, and so does a released one that lacks the route.
func (c *Cluster) Check() error {
	file, err := session.Latest(c.Prefix)
	if err != nil {
		return nil // no node has started
	}
	ctx, cancel := context.WithTimeout(context.Background(), Patience) // a test's context has ended before its cleanup
	defer cancel()
	answered := make(chan error, 1)
	go func() { answered <- requestCheck(ctx, file.APISocket) }()
	// A signal takes effect later than it was sent, so one look at the process would not be enough.
	for isRunning(file.ChildPID()) {
		select {
		case err := <-answered:
			if err != nil {
				return fmt.Errorf("check node %s: %w", file.Node, err)
			}
			return nil
		case <-time.After(20 * time.Millisecond):
		}
	}
	cancel()
	<-answered //nolint:errcheck // the request was canceled
	return nil
}

// Check checks the invariants of every node.
func (c *Computer) Check() (err error) {
	for _, n := range c.Nodes {
		err = errors.Join(err, n.Check())
	}
	return err
}

// Recovered waits until all nodes are ready, and checks their invariants. It suits fault.Schedule.Settled.
func (c *Computer) Recovered() error {
	err := c.Ready(c.Nodes...)
	return errors.Join(err, c.Check())
}

func requestCheck(ctx context.Context, socket string) error {
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", socket)
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://yr/yr/v1/debug/check", nil)
	if err != nil {
		return err
	}
	response, err := (&http.Transport{DialContext: dial, DisableKeepAlives: true}).RoundTrip(request)
	if err != nil {
		return ctx.Err() // a daemon that is ending closes its socket, but one that hangs is a failure
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	var result struct{ Violation string }
	switch {
	case err != nil:
		return ctx.Err()
	case response.StatusCode == http.StatusNotFound:
		return nil
	case response.StatusCode != http.StatusOK, json.Unmarshal(body, &result) != nil:
		return fmt.Errorf("status %d: %s", response.StatusCode, body)
	case result.Violation != "":
		return fmt.Errorf("broken invariant: %s", result.Violation)
	}
	return nil
}

// isRunning reports whether a process exists, and is neither paused nor a zombie.
func isRunning(pid int) bool {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return false
	}
	afterName := string(stat)[strings.LastIndexByte(string(stat), ')')+1:]
	return !strings.ContainsAny(afterName[:2], "TZX")
}
