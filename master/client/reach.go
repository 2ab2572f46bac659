package client

// What a node does when the leader cannot connect to it.

import (
	"context"
	"net/netip"
	"time"

	"yr/master"
	"yr/pkg/retry"
	"yr/pkg/yr"
)

// How long a joining node waits until the leader can connect to it.
const (
	// reachableByIP allows for a route or a network policy that is set up together with the machine.
	reachableByIP = 10 * time.Second
	// reachableByName also allows for DNS caches, which may hold a former address.
	reachableByName = time.Minute
)

// Unreachable returns the leader's last reason why it cannot connect to this node, or "".
func (c *Client) Unreachable() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.unreachable
}

// noteRefusal records whether a registration failed because the node is unreachable.
func (c *Client) noteRefusal(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.unreachable = ""
	if isUnreachable(err) {
		c.unreachable = yr.Reason(err)
	}
}

func isUnreachable(refusal error) bool { return yr.CodeOf(refusal) == yr.InitConnection }

// registerWhenReachable registers the node, and repeats that for a while if the leader cannot connect to it.
func (c *Client) registerWhenReachable(ctx context.Context) error {
	_, err := c.register(ctx)
	until := time.Now().Add(reachableByName)
	if _, notIP := netip.ParseAddrPort(c.options.Machine.Address); notIP == nil {
		until = time.Now().Add(reachableByIP)
	}
	for isUnreachable(err) && time.Now().Before(until) && retry.Sleep(ctx, searchLast) {
		// The refusal explains more than the end of ctx does.
		if _, again := c.register(ctx); again == nil || ctx.Err() == nil {
			err = again
		}
	}
	if isUnreachable(err) {
		return yr.E("join", yr.InitConnection, "%s; %s", yr.Reason(err), master.UnreachableAdvice)
	}
	return err
}
