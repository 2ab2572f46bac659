package daemon

// Shows and raises the cluster's edition. Each node is asked what it does, so nothing is reported as applied on trust.

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/rs/zerolog"
	"golang.org/x/sync/errgroup"

	"yr/gateway/httpapi"
	"yr/pkg/edition"
	"yr/pkg/edition/encounters"
	"yr/pkg/peer"
	"yr/pkg/yr"
)

const (
	// editionProtocol tells a node the edition, which may be newer than its last heartbeat, and asks for its old defaults.
	editionProtocol = "edition"
	// editionTimeout bounds the requests to all nodes together.
	editionTimeout     = 5 * time.Second
	maxEditionRequests = 128
)

func (c *clusterEdition) serveOtherNodes() {
	life, stop := context.WithCancel(context.Background())
	c.d.closers = append(c.d.closers, closer{"edition", func(context.Context) error { stop(); return nil }})
	serveMasters(life, c.d, editionProtocol, func(_ context.Context, e edition.Edition) (httpapi.NodeEdition, error) {
		c.adopt(e)
		return httpapi.NodeEdition{Node: c.d.plan.Settings.NodeID, Old: c.oldDefaults()}, nil
	})
}

// View implements gateway.Edition.
func (c *clusterEdition) View(ctx context.Context) (httpapi.ClusterEdition, error) {
	return c.Raise(ctx, httpapi.EditionChange{})
}

// Raise implements gateway.Edition.
func (c *clusterEdition) Raise(ctx context.Context, change httpapi.EditionChange) (httpapi.ClusterEdition, error) {
	nodes, err := c.d.client.Nodes(ctx) // first, so that nothing can fail after the raise
	if err != nil {
		return httpapi.ClusterEdition{}, err
	}
	current, err := c.d.client.RaiseEdition(ctx, change.Edition, change.DryRun)
	if err != nil {
		return httpapi.ClusterEdition{}, err
	}
	nodes = slices.DeleteFunc(nodes, func(n yr.NodeView) bool { return !n.State.IsMember() })
	view := httpapi.ClusterEdition{Edition: cmp.Or(current, edition.Oldest), Nodes: make([]httpapi.NodeEdition, len(nodes))}
	ctx, cancel := context.WithTimeout(ctx, editionTimeout)
	defer cancel()
	var asking errgroup.Group
	asking.SetLimit(maxEditionRequests)
	for i, n := range nodes {
		asking.Go(func() error {
			view.Nodes[i] = c.askNode(ctx, n, current)
			return nil
		})
	}
	return view, asking.Wait()
}

func (c *clusterEdition) askNode(ctx context.Context, n yr.NodeView, current edition.Edition) httpapi.NodeEdition {
	state := httpapi.NodeEdition{Node: n.ID}
	if n.Down() {
		state.Unknown = "it is " + n.State.String()
		return state
	}
	err := c.d.caller.askMaster(ctx, n.Address, editionProtocol, editionTimeout, current, &state)
	if errors.Is(err, peer.ErrProtocol) {
		state.Unknown = "it runs yr " + n.Version + ", and is too old to tell or still starting"
	} else if err != nil {
		state.Unknown = "it does not respond at " + n.Address
	}
	return state
}

// openEncounters returns the function that stores the old defaults which programs meet, or nil without records.
func (d *Daemon) openEncounters(ctx context.Context, log zerolog.Logger) (report func(edition.Encounter), err error) {
	if d.records != nil {
		recorder := encounters.New(d.records, log)
		report, err = recorder.Report, d.open(ctx, "old defaults", recorder)
	}
	return report, err
}
