package ds

import (
	"context"
	"strings"

	"yr/pkg/cluster"
)

// members reads from an etcd where the workers of a cluster are, and what they want
// to be shown.
func (q *Query) members(ctx context.Context) (addresses []string, token string, err error) {
	etcd := cluster.NewExternal(cluster.ExternalOptions{Endpoints: strings.Split(q.Etcd, ",")})
	defer func() { _ = etcd.Close(ctx) }()
	if err := etcd.Open(ctx); err != nil {
		return nil, "", err
	}
	prefix := cluster.Prefix(q.Cluster)
	if token, err = cluster.SharedToken(ctx, etcd, prefix, ""); err != nil {
		return nil, "", err
	}
	c := cluster.New(cluster.Options{KV: etcd, TablePrefix: prefix, Standby: true})
	if err := c.Open(ctx); err != nil {
		return nil, "", err
	}
	nodes, err := c.Nodes().List(ctx)
	for _, n := range nodes {
		if n.Life().IsReachable() {
			addresses = append(addresses, n.Address)
		}
	}
	return addresses, token, err
}
