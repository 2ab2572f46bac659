package doctor

// The checklist of docs/production.md. Each point is a section of that page.

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"yr/agent/launch"
	"yr/gateway/client"
	"yr/gateway/httpapi"
	"yr/pkg/edition"
	"yr/pkg/yr"
)

const (
	minMasters = 3
	// maxScrapeAge is the time after which Prometheus itself treats a series as stale.
	maxScrapeAge = 5 * time.Minute
)

// cluster is a running cluster, as one of its nodes sees it.
type cluster struct {
	node
	api     *client.Client
	edition edition.Edition
	nodes   []yr.NodeView
}

// A point is one item of the checklist. An error of run means that the point could not be checked.
type point struct {
	name    string
	section string // the anchor in docs/production.md
	run     func(cluster, context.Context, check) error
	timeout time.Duration
}

var checklist = []point{
	{"masters", "start-three-masters", cluster.checkMasters, requestTimeout},
	{"tls", "encrypt-connections", cluster.checkTLS, requestTimeout},
	{"tokens", "give-users-their-own-tokens", cluster.checkTokens, requestTimeout},
	{"limits", "set-limits", cluster.checkLimits, requestTimeout},
	{"backups", "schedule-backups", cluster.checkBackups, requestTimeout},
	{"restore", "try-a-restore", cluster.checkRestore, restoreTimeout},
	{"alerts", "load-the-alerts", cluster.checkAlerts, requestTimeout},
	{"upgrades", "be-ready-to-upgrade", cluster.checkUpgrades, requestTimeout},
}

// production appends the findings of the checklist. A point that cannot be checked is a problem.
func production(ctx context.Context, r *report, n node, current edition.Edition) {
	if n.health == nil || !n.health.Ready || n.settings == nil {
		r.on("production").add(problem, "the checklist needs a running node that is ready, and whose settings can be read",
			"start the cluster as docs/production.md shows, and run this command on each node, as the node's user")
		return
	}
	cl := cluster{node: n, api: client.Unix(n.apiSocket), edition: current}
	defer cl.api.Close()
	listing, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	var err error
	if cl.nodes, err = cl.api.Nodes(listing); err != nil {
		r.on("production").add(problem, "the nodes cannot be listed: "+err.Error(), "repair the problems above, and try again")
		return
	}
	for _, p := range checklist {
		first := len(r.Findings)
		ctx, cancel := context.WithTimeout(ctx, p.timeout)
		if err := p.run(cl, ctx, r.on(p.name)); err != nil {
			r.on(p.name).add(problem, "not checked: "+err.Error(), "remove the cause, and try again")
		}
		cancel()
		for i := first; i < len(r.Findings); i++ {
			if f := &r.Findings[i]; f.Advice != "" {
				f.Advice += "; see docs/production.md#" + p.section
			}
		}
	}
}

func (cl cluster) checkMasters(ctx context.Context, c check) error {
	masters, err := cl.api.Masters(ctx)
	if err != nil {
		return err
	}
	machines := map[string]bool{}
	var missing []string
	for _, m := range masters.Items {
		if host, _, _ := net.SplitHostPort(m.Address); m.State == yr.NodeReady {
			machines[host] = true
		} else {
			missing = append(missing, fmt.Sprintf("%s (%s)", m.Node, m.State))
		}
	}
	switch {
	case len(missing) > 0:
		c.add(problem, "these masters are not ready: "+strings.Join(missing, ", "),
			"start them, or replace them; `yr masters list` has the reasons")
	case len(machines) < minMasters:
		c.add(problem, fmt.Sprintf("masters run on %d of the %d machines that it takes to survive the loss of one", len(machines), minMasters),
			"run `yr start --master --join ADDRESS` on further machines")
	default:
		c.ok("masters on %d machines are ready", len(machines))
	}
	return nil
}

func (cl cluster) checkTLS(_ context.Context, c check) error {
	if cl.usesTLS() {
		c.ok("connections between nodes, and from programs, are encrypted")
	} else {
		c.add(problem, "this node's ports do not use TLS", "start every node with --tls")
	}
	return nil
}

func (cl cluster) checkTokens(ctx context.Context, c check) error {
	switch {
	case cl.settings.Insecure:
		c.add(problem, "this node asks for no token", "start it without --insecure")
	case !cl.settings.AsksLocalUsersForToken(cl.edition):
		c.add(problem, "a proxy or tunnel on this machine could pass requests on without a token",
			"start the node with -s values.frontend.enable_function_token_auth=true")
	default:
		valid, err := cl.api.Tokens(ctx, "")
		if err != nil {
			return err
		}
		if len(valid.Items) == 0 {
			c.add(warning, "only the cluster's token exists, so every user is an administrator",
				"give each team a token with `yr token create --tenant NAME --role developer`")
		} else {
			c.ok("requests need a token, and tenants have their own")
		}
	}
	return nil
}

func (cl cluster) checkLimits(ctx context.Context, c check) error {
	// The node has said this in the ordinary check of containers.
	if slices.ContainsFunc(c.report.Findings, func(f finding) bool { return strings.HasPrefix(f.Found, launch.EnforcesLimits) }) {
		c.ok("a worker on this node cannot exceed its CPU and memory limits")
	} else {
		c.add(problem, "nothing enforces the CPU and memory limits of this node's workers",
			"run the node as the service of the deb or rpm, or as root, and leave values.limits.cgroups on")
	}
	tenants, err := cl.api.Tenants(ctx, "")
	if err != nil {
		return err
	}
	for _, t := range tenants.Items {
		if t.Name != yr.DefaultTenant && t.Tokens > 0 && len(t.Quota) == 0 {
			c.add(warning, fmt.Sprintf("the tenant %s has no quota", t.Name),
				fmt.Sprintf("set one, as in `yr tenants quota %s max_cpu=8000 max_memory_mb=16384`", t.Name))
		}
	}
	return nil
}

func (cl cluster) checkAlerts(ctx context.Context, c check) error {
	scraped, err := cl.lastScrape(ctx)
	if err != nil {
		return err
	}
	if age := time.Since(scraped); age > maxScrapeAge {
		c.add(problem, fmt.Sprintf("no monitoring system has read this node's /metrics in the last %.0f minutes", maxScrapeAge.Minutes()),
			"add the node to Prometheus, with the rules of configs/prometheus/alerts.yml")
	} else {
		c.ok("this node's metrics were read %s ago; whether their alerts reach you is not checked", age.Round(time.Second))
	}
	return nil
}

func (cl cluster) lastScrape(ctx context.Context) (time.Time, error) {
	response, err := cl.api.Connection().Stream(ctx, http.MethodGet, "/metrics", nil)
	if err != nil {
		return time.Time{}, err
	}
	defer func() { _ = response.Body.Close() }()
	lines := bufio.NewScanner(response.Body)
	for lines.Scan() {
		if value, found := strings.CutPrefix(lines.Text(), httpapi.LastScrapeMetric+" "); found {
			seconds, err := strconv.ParseFloat(value, 64)
			return time.Unix(int64(seconds), 0), err
		}
	}
	return time.Time{}, errors.Join(errors.New("the node does not report its scrapes; upgrade it"), lines.Err())
}

func (cl cluster) checkUpgrades(ctx context.Context, c check) error {
	var versions []string
	for _, n := range cl.nodes {
		if n.Version != "" && n.State.IsMember() { // a restored cluster also lists the nodes of its backup
			versions = append(versions, n.Version)
		}
	}
	slices.Sort(versions)
	if versions = slices.Compact(versions); len(versions) > 1 {
		c.add(problem, "the nodes run the versions "+strings.Join(versions, " and "),
			"finish the upgrade, because only neighboring versions work together; `yr nodes -o json` has each node's version")
		return nil
	}
	if len(edition.Changes(cl.edition, edition.Newest, edition.Cluster)) > 0 {
		c.add(problem, fmt.Sprintf("the cluster has the defaults of edition %s", cl.edition),
			fmt.Sprintf("read what `yr edition` prints, and then run `yr edition set %s`", edition.Newest))
		return nil
	}
	view, err := cl.api.Edition(ctx)
	if err != nil {
		return err
	}
	for _, member := range view.Nodes {
		for _, old := range member.Old {
			if old.Pending {
				c.add(problem, fmt.Sprintf("the rule %s is pending on %s", old.Rule, member.Node), old.Step)
			}
		}
	}
	c.okUnlessFound(fmt.Sprintf("all nodes run version %s, in edition %s", strings.Join(versions, ""), cl.edition))
	return nil
}
