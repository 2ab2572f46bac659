//go:build linux && !client

package cli

// Keys move only while a majority of the masters runs, and spill_persist saves them only if one node has them all.
// With five masters, the third stop would leave them on two nodes, which can then neither move nor save them.

import (
	"context"
	"strings"
	"time"

	"yr/gateway/client"
	"yr/pkg/datadir"
	"yr/pkg/edition"
	"yr/pkg/session"
	"yr/pkg/yr"
)

// listMastersTimeout bounds the delay of a stop in a cluster that has no leader any more.
const listMastersTimeout = 3 * time.Second

// CheckKeysCanBeSaved fails if stopping this master would keep spill_persist from saving the cluster's keys.
// In an edition before 0.6 it only warns.
func CheckKeysCanBeSaved(ctx context.Context, f *session.File, out *Output) error {
	plan, err := session.ReadPlan(f.Dir.Plan())
	if err != nil || !plan.Master || !plan.Settings.Spill.Persist || !f.Alive() {
		return nil //nolint:nilerr // the daemon still reports what it discards
	}
	membership, _ := datadir.ReadMembership(plan.Settings.DataDir) // without it, the stop goes on
	if len(membership.Masters) < 3 {
		return nil
	}
	holders := holdersWithoutMajority(ctx, f)
	if len(holders) < 2 {
		return nil
	}
	err = yr.E("stop", yr.Unavailable, "without this master there is no majority, so the keys could not move to one node, "+
		"and spill_persist would not save them. While this master runs, `yr drain` all but one of %s. "+
		"To accept the loss, use `yr stop --no-handover`", strings.Join(holders, ", "))
	if membership.Edition.Has(edition.StopKeepsCache) {
		return err
	}
	out.Warnf("%v. %s", err, edition.StopKeepsCache.Advice())
	return nil
}

// holdersWithoutMajority returns the other masters that hold keys, if this master's stop would end the majority.
func holdersWithoutMajority(ctx context.Context, f *session.File) (holders []string) {
	c := client.Unix(f.APISocket)
	defer c.Close()
	ctx, cancel := context.WithTimeout(ctx, listMastersTimeout)
	defer cancel()
	masters, err := c.Masters(ctx)
	if err != nil {
		return nil
	}
	nodes, err := c.Nodes(ctx)
	if err != nil {
		return nil
	}
	votes := map[yr.Node]bool{}
	for _, m := range masters.Items {
		if m.State != yr.NodeJoining {
			votes[m.Node] = true
		}
	}
	others := 0
	for _, n := range nodes {
		if n.ID == f.Node || !votes[n.ID] || !n.State.IsReachable() {
			continue
		}
		others++
		if n.State.KeepsWork() {
			holders = append(holders, string(n.ID))
		}
	}
	if !votes[f.Node] || others != len(votes)/2 {
		return nil
	}
	return holders
}
