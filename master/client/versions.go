package client

// What this node knows of the versions in its cluster.

import (
	"context"

	"yr/master/internal/codec"
	"yr/master/masterpb"
	"yr/pkg/skew"
	"yr/pkg/yr"
)

// unreportedVersion is the version of a leader that does not name the oldest member.
const unreportedVersion = "0.4"

// Require returns nil if the cluster may use a feature, such as "edition 0.5", that came with a release, such as "0.5".
// Otherwise the error has the code VersionMismatch and names an older node. It does no I/O: it uses the response to
// the last heartbeat, which stays valid while no leader is reachable.
func (c *Client) Require(feature, release string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	oldest := c.view.oldest
	if m := c.slots.Map(); m != nil && oldest.Version == unreportedVersion {
		for _, n := range m.Nodes {
			if n.ID != "" && n.Address == string(oldest.Node) {
				oldest.Node = n.ID
			}
		}
	}
	return skew.Require(oldest, feature, release)
}

// oldestIn returns the oldest member according to a heartbeat's response. A leader that names none is itself the
// oldest, and its address stands for its name.
func (c *Client) oldestIn(answer *masterpb.ReportResponse) skew.Member {
	if answer.GetOldestVersion() == "" {
		address, _ := c.leaders.leader()
		return skew.Member{Node: yr.Node(address), Version: unreportedVersion}
	}
	return skew.Member{Node: yr.Node(answer.GetOldestNode()), Version: answer.GetOldestVersion()}
}

// checkMembers fails if a member's version is too far from this node's, and the leader would not notice.
// A leader of version 0.4 compares a joining node only with itself.
func (c *Client) checkMembers(ctx context.Context, leader masterpb.MasterClient) error {
	self := skew.Member{Node: c.options.Machine.ID, Version: c.options.Machine.Version}
	request := &masterpb.NodesRequest{Limit: 1}
	for {
		page, err := leader.Nodes(ctx, request)
		if err != nil || page.GetChecksMembers() {
			return err
		}
		for _, n := range page.GetNodes() {
			other := skew.Member{Node: yr.Node(n.GetMachine().GetId()), Version: n.GetMachine().GetVersion()}
			request = &masterpb.NodesRequest{After: string(other.Node)}
			isSelf := other.Node == self.Node || n.GetMachine().GetIdentity() == c.options.Machine.Identity
			if isSelf || yr.NodeStateNamed(n.GetState()).HasEnded() {
				continue
			}
			if err := skew.Compatible(other, self); err != nil {
				return codec.Status(err) // as a refusal by the leader, which is not retried
			}
		}
		if !page.GetMore() {
			return nil
		}
	}
}
