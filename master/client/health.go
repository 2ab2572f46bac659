package client

// A node's view of its contact with the masters, and the drain that it requests when it stops.

import (
	"context"
	"errors"
	"time"

	"yr/master/masterpb"
	"yr/pkg/peer"
)

// BeginOwnDrain asks the leader to move this node's slots and values to other nodes, and returns without waiting for that.
func (c *Client) BeginOwnDrain(ctx context.Context, timeout time.Duration) error {
	_, err := c.drainOnce(ctx, &masterpb.DrainRequest{Node: string(c.options.Machine.ID), LeftMs: timeout.Milliseconds() + 1})
	c.Kick()
	return err
}

// MasterStates describes the last contact with each master, and reports whether any of them answered.
// It makes no request. The result is current only while the node looks for a leader.
func (c *Client) MasterStates() (description string, anyReachable bool) {
	l := c.leaders
	description = l.state()
	l.mu.Lock()
	defer l.mu.Unlock()
	for address, conn := range l.conns {
		anyReachable = anyReachable || conn.mute == 0 && l.failures[address] == nil && address != l.current
	}
	return description, anyReachable
}

// OtherClusterResponds reports whether a node with another cluster ID or token has the address of one of the masters.
// It makes no request.
func (c *Client) OtherClusterResponds() bool {
	l := c.leaders
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, err := range l.failures {
		if errors.Is(err, peer.ErrOtherCluster) || errors.Is(err, peer.ErrToken) {
			return true
		}
	}
	return false
}
