package cli

// The edition of what yr deploy and yr job submit send to a cluster.

import (
	"cmp"
	"context"
	"os"

	"yr/cli/pyproject"
	"yr/gateway/client"
	"yr/pkg/edition"
	"yr/pkg/skew"
)

// chooseEdition returns the given edition, or else that of YR_EDITION, or else that of the project around source.
// A source that is no local folder has no project.
func chooseEdition(given, source string) (edition.Edition, error) {
	if given != "" {
		return edition.Parse(given)
	}
	if e, err := edition.FromEnvironment(); e != "" || err != nil {
		return e, err
	}
	if info, err := os.Stat(source); err == nil && info.IsDir() {
		return pyproject.Edition(source)
	}
	return "", nil
}

// addEdition puts the edition of a single service or job into its variables.
func addEdition(ctx context.Context, c *client.Client, given, source string, env map[string]string) error {
	e, err := chooseEdition(cmp.Or(given, env[edition.Variable]), source)
	if e == "" || err != nil {
		return err
	}
	env[edition.Variable] = string(e)
	return requireEdition(ctx, c, e)
}

// requireEdition repeats the node's own check, because a node of 0.4.0 would store the variable and ignore it.
func requireEdition(ctx context.Context, c *client.Client, e edition.Edition) error {
	if !edition.Oldest.Before(e) {
		return nil
	}
	return requireRelease(ctx, c, "edition "+e.String(), e.String())
}

// requireRelease fails if a node is older than the release that a feature came with.
func requireRelease(ctx context.Context, c *client.Client, feature, release string) error {
	nodes, err := c.Nodes(ctx)
	for _, n := range nodes {
		if err == nil && !n.State.HasEnded() {
			err = skew.Require(skew.Member{Node: n.ID, Version: n.Version}, feature, release)
		}
	}
	return err
}
