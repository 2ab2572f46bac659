// Package doctor checks a machine and its node, and says what to do about each finding. It changes nothing.
package doctor

import (
	"context"
	"fmt"
	"slices"
	"time"

	"yr/cli"
	"yr/pkg/config"
)

// requestTimeout bounds each request to the node.
const requestTimeout = 10 * time.Second

// Options say what to check.
type Options struct {
	Where        cli.Where
	PrefixChosen bool                           // by --log-dir-prefix
	Config       func() (*config.Config, error) // loads the configuration of `yr start`; used if no node runs
	Version      string
	Production   bool // also check the list of docs/production.md
}

type status string

const (
	fine    status = "ok"
	warning status = "warning" // it works, at a risk
	problem status = "problem" // something does not work
)

type finding struct {
	Check  string `json:"check"`
	Status status `json:"status"`
	Found  string `json:"found"`
	Advice string `json:"advice,omitempty"`
}

type report struct {
	Findings []finding `json:"findings"`
}

// A check adds findings to a report under its name.
type check struct {
	report *report
	name   string
}

func (r *report) on(name string) check { return check{r, name} }

func (c check) ok(format string, args ...any) { c.add(fine, fmt.Sprintf(format, args...), "") }

func (c check) add(s status, found, advice string) {
	c.report.Findings = append(c.report.Findings, finding{c.name, s, found, advice})
}

// Run prints the findings, and reports whether none of them is a problem.
func Run(ctx context.Context, o Options, out *cli.Output) (healthy bool, err error) {
	r := &report{}
	systemCalls(r.on("kernel"))
	n := findNode(ctx, r.on("node"), o)
	if n.health != nil {
		r.addAll(n.health.Findings)
		r.on("cluster").okUnlessFound("the node reaches the leader")
	}
	cluster := clusterEdition(ctx, r.on("edition"), n)
	projectEdition(r.on("edition"))
	python(ctx, r, n)
	openFiles(r.on("limits"), n.pid)
	if s := n.settings; s != nil {
		resources(r.on("limits"), s, n.pid)
		containers(ctx, r.on("containers"), r.on("tenants"), n)
		data(r.on("data"), s.DataDir, n.pid != 0)
		secondLevel(r.on("second level"), n.second)
		access(r.on("access"), s, cluster)
		encryption(r.on("encryption"), n, cluster)
		certificates(r.on("certificates"), s)
		for _, w := range s.Warnings {
			r.on("settings").add(warning, w, "change the setting, and start the node again")
		}
	}
	if o.Production {
		production(ctx, r, n, cluster)
	}
	healthy = !slices.ContainsFunc(r.Findings, func(f finding) bool { return f.Status == problem })
	return healthy, out.Value(r, func() {
		for _, f := range r.Findings {
			out.Printf("%-8s %-13s %s\n", f.Status, f.Check, cli.Message(f.Found))
			if f.Advice != "" {
				out.Printf("%22s -> %s\n", "", cli.Message(f.Advice))
			}
		}
	})
}
