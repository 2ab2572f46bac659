package keyring

// Registers and revokes the nodes' keys.

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"yr/pkg/credential"
	"yr/pkg/durable"
	"yr/pkg/peer"
	"yr/pkg/retry"
	"yr/pkg/skew"
	"yr/pkg/yr"
)

const (
	// erasedKeyTTL is how long the key of a deleted machine stays revoked, so that pools leave no growing list.
	// It is no member's afterwards either, and so gets no new token.
	erasedKeyTTL = 24 * time.Hour
	// giveUpTimeout is enough for the leader to miss the heartbeats of a node that has lost its connections.
	giveUpTimeout = 45 * time.Second
)

// enrollment registers this node's key under the name that the leader has just granted it.
func (s *Service) enrollment(now *snapshot) (txn durable.Txn, _ error) {
	node, roster := s.opt.Node, now.roster()
	own := credential.Holder{Node: node, Key: string(s.key), Master: s.opt.Keyring.opt.Master, Joined: time.Now().UTC()}
	before, wasMember := roster.Members[s.key]
	hasLeft := before.Leaving && !s.opt.Restarted
	switch {
	case roster.Revoked[s.key], hasLeft && s.opt.Revokes():
		return txn, peer.Removed(node)
	case before.Node == node && before.Master == own.Master && !hasLeft:
		return txn, nil
	}
	predecessor, _ := now.member(node)
	txn = s.removal(now, node, predecessor.Leaving && s.opt.Revokes())
	txn.Do[0] = durable.Write{Key: membersPrefix + string(node), Value: encode(own)}
	if wasMember && before.Node != node {
		txn.Do = append(txn.Do, s.removal(now, before.Node, false).Do...)
	}
	txn.Do = append(txn.Do, s.audit("JOIN", "node "+string(node), "key "+own.Key))
	return txn, nil
}

// removal takes a node off the roster, so that it gets no new token. Its first write deletes the member's record.
func (s *Service) removal(now *snapshot, node yr.Node, revoke bool) durable.Txn {
	member, leaving := membersPrefix+string(node), credential.LeavingPrefix+string(node)
	txn := durable.Txn{
		If: []durable.Condition{now.unchanged(member), now.unchanged(leaving)},
		Do: []durable.Write{{Key: member, Delete: true}, {Key: leaving, Delete: true}},
	}
	m, ok := now.member(node)
	if !ok {
		return txn
	}
	if revoke {
		revocation := durable.Write{Key: revokedPrefix + m.Key, Value: []byte(node)}
		if isErased := len(now.records[leaving].Value) > 0; isErased {
			revocation.TTL = erasedKeyTTL
		}
		txn.Do = append(txn.Do, revocation)
	}
	txn.Do = append(txn.Do, s.audit("REMOVE", "node "+string(node), "key "+m.Key))
	return txn
}

// Depart removes a node's credential as soon as the node has ended. Until then it can still hand over its data.
func (s *Service) Depart(ctx context.Context, node yr.Node, d credential.Departure) (credential.Departed, error) {
	err := s.update(ctx, func(now *snapshot) (txn durable.Txn, _ error) {
		if _, ok := now.member(node); ok {
			txn.Do = []durable.Write{d.Write(node)}
		}
		return txn, nil
	})
	return credential.Departed{Revoked: s.opt.Revokes()}, err
}

// removeEnded is the leader's part of Depart.
func (s *Service) removeEnded(ctx context.Context, now *snapshot) error {
	leaving := slices.Sorted(now.names(credential.LeavingPrefix))
	if len(leaving) == 0 {
		return nil
	}
	nodes, err := s.nodes(ctx)
	for _, name := range leaving {
		if node := yr.Node(name); err == nil && !nodes[node].State.IsReachable() {
			_, err = s.commit(ctx, s.removal(now, node, s.opt.Revokes()))
		}
	}
	return err
}

// Revoke ends a node's connections at once, and gives the node up.
func (s *Service) Revoke(ctx context.Context, node yr.Node) error {
	op := "revoke node " + string(node)
	ctx, cancel := context.WithTimeout(ctx, giveUpTimeout)
	defer cancel()
	if err := s.requireKeys(ctx, "revoking a node"); err != nil {
		return err
	}
	masters, err := s.opt.Cluster.MasterNames(ctx)
	switch {
	case err != nil:
		return err
	case slices.Contains(masters, node):
		return yr.E(op, yr.ParamInvalid, "it is a master; run `yr masters remove %s`", node)
	case node == s.opt.Node:
		return yr.E(op, yr.ParamInvalid, "it is the node that was asked; run `yr leave` there, or ask another node")
	}
	err = s.update(ctx, func(now *snapshot) (durable.Txn, error) {
		if _, ok := now.member(node); !ok {
			return durable.Txn{}, yr.E(op, yr.ObjectNotFound, "it has no valid credential; `yr credentials` lists them")
		}
		return s.removal(now, node, true), nil
	})
	if err != nil {
		return err
	}
	for ok := true; ok; ok = retry.Sleep(ctx, retryInterval) {
		nodes, err := s.nodes(ctx)
		if hasEnded := err == nil && !nodes[node].State.IsMember(); hasEnded || s.opt.Cluster.GiveUp(ctx, node) == nil {
			return nil
		}
	}
	return yr.E(op, yr.DeadlineExceeded, "its credential is revoked, but it is still a member; run `yr give-up %s`", node)
}

// Holders lists the nodes with a valid credential, by name.
func (s *Service) Holders(ctx context.Context) (h credential.Holders, _ error) {
	now, err := read(ctx, s.opt.Records)
	if err != nil {
		return h, err
	}
	nodes, err := s.nodes(ctx)
	h.Items = slices.SortedFunc(maps.Values(now.roster().Members), func(a, b credential.Holder) int {
		return cmp.Compare(a.Node, b.Node)
	})
	h.Items = slices.DeleteFunc(h.Items, func(m credential.Holder) bool { return m.Leaving && !nodes[m.Node].State.IsMember() })
	for _, m := range h.Items {
		if !m.Leaving && !nodes[m.Node].State.IsReachable() {
			h.Down = append(h.Down, m.Node)
		}
	}
	h.Rotated, h.Rotating = now.rotation().Begun, now.rotation().progress()
	return h, err
}

// requireKeys fails while a member is too old to have a key. It asks the leader, because that node may just have joined.
func (s *Service) requireKeys(ctx context.Context, feature string) error {
	nodes, err := s.nodes(ctx)
	for _, n := range nodes {
		if err == nil && n.State.IsMember() {
			err = skew.Require(skew.Member{Node: n.ID, Version: n.Version}, feature, release)
		}
	}
	return err
}

func (s *Service) nodes(ctx context.Context) (map[yr.Node]yr.NodeView, error) {
	ctx, cancel := context.WithTimeout(ctx, recordsTimeout)
	defer cancel()
	views, err := s.opt.Cluster.Nodes(ctx)
	byName := make(map[yr.Node]yr.NodeView, len(views))
	for _, v := range views {
		byName[v.ID] = v
	}
	return byName, err
}
