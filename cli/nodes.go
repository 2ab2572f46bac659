package cli

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"yr/gateway/client"
	"yr/gateway/httpapi"
	"yr/pkg/retry"
	"yr/pkg/yr"
)

// listedNode is an entry of `yr nodes`.
type listedNode struct {
	yr.NodeView
	Blockers     []yr.Remainder `json:"blockers,omitempty"`
	MoreBlockers int            `json:"more_blockers,omitempty"`
}

// listNodes shows the nodes, and then the drain blockers of each draining node.
func listNodes(ctx context.Context, c *client.Client, _ client.Filter, out *Output) error {
	views, err := c.Nodes(ctx)
	if err != nil {
		return err
	}
	nodes, rows := make([]listedNode, len(views)), make([][]any, len(views))
	for i, n := range views {
		nodes[i].NodeView, rows[i] = n, nodeRow(n)
		if !n.State.IsDraining() {
			continue
		}
		page, err := c.DrainBlockers(ctx, n.ID)
		if err != nil && yr.CodeOf(err) != yr.Unauthorized { // only administrators may see the work of all tenants
			out.Warnf("the drain blockers of node %s are missing: %v", n.ID, err)
		}
		for _, u := range page.Unreachable {
			out.Warnf("%s", missing(u))
		}
		nodes[i].Blockers, nodes[i].MoreBlockers = page.Items, page.Total-len(page.Items)
	}
	offline := 0
	if slices.ContainsFunc(views, func(n yr.NodeView) bool { return n.Silent }) {
		data, err := c.DataSystem(ctx)
		if err != nil {
			out.Warnf("the number of offline key slots is missing: %v", err)
		}
		offline = data.Offline
	}
	return out.Value(nodes, func() {
		out.Table([]any{"ID", "ADDRESS", "ROLE", "STATE", "CPU", "MEMORY", "OTHER", "WORKERS", "STORE", "VERSION", "REASON"}, rows)
		if offline > 0 {
			out.Printf("\n%d of %d key slots are offline until their nodes return or are given up\n", offline, yr.Slots)
		}
		for _, n := range nodes {
			if n.Silent {
				out.Printf("\nnode %s is unreachable; %s\n", n.ID, yr.GiveUpAdvice(n.ID))
			}
			if len(n.Blockers) > 0 {
				out.Printf("\nnode %s is not drained yet:\n", n.ID)
			}
			for _, blocker := range n.Blockers {
				out.Printf("  %s\n", blocker.String())
			}
			if n.MoreBlockers > 0 {
				out.Printf("  and %d more\n", n.MoreBlockers)
			}
		}
	})
}

// Cordon stops placing new work on a node, or resumes it.
func Cordon(ctx context.Context, c *client.Client, node yr.Node, cordoned bool, out *Output) error {
	if err := c.SetCordoned(ctx, node, cordoned); err != nil {
		return err
	}
	if cordoned {
		out.Printf("node %s gets no new work; what runs there goes on\n", node)
	} else {
		out.Printf("node %s gets work again\n", node)
	}
	return nil
}

// GiveUp declares unreachable nodes dead.
func GiveUp(ctx context.Context, c *client.Client, nodes []string, out *Output) error {
	for _, node := range nodes {
		if err := c.GiveUp(ctx, yr.Node(node)); err != nil {
			return err
		}
		out.Printf("node %s is given up\n", node)
	}
	return nil
}

// Drain cordons a node and waits until it is empty, saying what is still there.
func Drain(ctx context.Context, c *client.Client, node yr.Node, timeout time.Duration, out *Output) error {
	if err := drain(ctx, c, node, timeout, out); err != nil {
		return err
	}
	out.Printf("node %s is empty, and gets no new work until `yr uncordon %s`\n", node, node)
	return nil
}

// drain asks again for as long as the timeout lasts while the cluster has no leader, or the daemon restarts.
func drain(ctx context.Context, c *client.Client, node yr.Node, timeout time.Duration, out *Output) error {
	until, progress := time.Now().Add(timeout), tellProgress(out)
	for left := timeout; ; {
		err := c.Drain(ctx, node, left, progress)
		if yr.CodeOf(err) != yr.Communication || time.Until(until) <= drainRetry {
			return err
		}
		if left == timeout {
			out.Printf("waiting for the masters: %s\n", Message(err.Error()))
		}
		if !retry.Sleep(ctx, drainRetry/2) {
			return err
		}
		left = max(time.Until(until).Round(time.Millisecond), time.Millisecond)
	}
}

const drainRetry = time.Second

// Evict cordons a node, gives what runs there some time, and ends the rest.
func Evict(ctx context.Context, c *client.Client, node yr.Node, grace time.Duration, out *Output) error {
	if err := c.Evict(ctx, node, grace, tellProgress(out)); err != nil {
		return err
	}
	out.Printf("nothing runs on node %s any more, and it gets no new work until `yr uncordon %s`\n", node, node)
	return nil
}

// tellProgress prints what still runs, and what is left to move, whenever that has changed.
func tellProgress(out *Output) func(httpapi.DrainProgress) {
	last := ""
	var named []yr.Remainder
	return func(p httpapi.DrainProgress) {
		if p.Note != "" {
			out.Printf("%s\n", p.Note)
			return
		}
		now := fmt.Sprintf("node %s still runs %s and %s", p.Node, count(p.Instances, "instance"), count(p.Calls, "call"))
		if p.Reason != "" {
			now += ", and perhaps more: " + p.Reason
		}
		if idle := p.Instances+p.Calls == 0 && p.Reason == ""; now != last && !idle {
			out.Printf("%s\n", now)
		}
		for _, left := range p.Left {
			if !slices.Contains(named, left) {
				out.Printf("  %s\n", left)
			}
		}
		last, named = now, p.Left
	}
}

func count(n int, what string) string {
	if n == 1 {
		return "1 " + what
	}
	return fmt.Sprintf("%d %ss", n, what)
}

// Masters shows the masters.
func Masters(ctx context.Context, c *client.Client, out *Output) error {
	page, err := c.Masters(ctx)
	return show(out, page, err, masterRow, "NODE", "ADDRESS", "ROLE", "STATE", "REASON")
}

func masterRow(m httpapi.MasterView) []any {
	role := "follower"
	if m.Leader {
		role = "leader"
	}
	return []any{m.Node, m.Address, role, m.State.String(), m.Reason}
}

// AddMaster says how another machine becomes a master: by starting as one.
func AddMaster(ctx context.Context, c *client.Client, token string, out *Output) error {
	nodes, err := c.Nodes(ctx)
	if err != nil {
		return err
	}
	var masters []string
	for _, n := range nodes {
		if n.Master && !n.Down() {
			masters = append(masters, n.Address)
		}
	}
	option := "--token-file FILE" // a pipe or a file may be a log that others can read
	if out.JSON || out.terminal() {
		option = "--token " + token
	}
	command := "yr start --master --join " + strings.Join(masters, ",") + " " + option
	return out.Value(map[string]string{"command": command}, func() {
		out.Printf("A machine becomes a master by starting as one:\n\n  %s\n\n"+
			"Where a node runs already, `yr leave --may-return` there first. `yr masters list` shows when it votes.\n", command)
	})
}

// RemoveMaster takes a master's vote away, whether it lives or not.
func RemoveMaster(ctx context.Context, c *client.Client, node yr.Node, out *Output) error {
	if err := c.RemoveMaster(ctx, node); err != nil {
		return err
	}
	out.Printf("node %s is no master any more; if it lives, stop it with `yr stop` there\n", node)
	out.Printf("%s\n", rotateAdvice)
	if page, err := c.Masters(ctx); err == nil { // the rest is advice
		out.Printf("%s\n", survives(page))
	}
	return nil
}

// ReplaceMaster takes the vote of a master that is gone, and says how another
// machine takes its place.
func ReplaceMaster(ctx context.Context, c *client.Client, gone yr.Node, token string, out *Output) error {
	if err := RemoveMaster(ctx, c, gone, out); err != nil {
		return err
	}
	return AddMaster(ctx, c, token, out)
}

func survives(page httpapi.Page[httpapi.MasterView]) string {
	n := page.Total
	text := fmt.Sprintf("the cluster has %s and survives the loss of %d", count(n, "master"), (n-1)/2)
	if n%2 == 0 {
		text += fmt.Sprintf("; an odd number is better: `yr masters add` says how to make it %d", n+1)
	}
	return text
}
