package doctor

// The editions of the cluster and of the project, and the old defaults that this node and programs have met.

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"yr/cli"
	"yr/gateway/client"
	"yr/pkg/config"
	"yr/pkg/datadir"
	"yr/pkg/edition"
)

// clusterEdition reports the edition of the node's cluster, and returns it.
func clusterEdition(ctx context.Context, c check, n node) edition.Edition {
	if n.health == nil || !n.health.Ready { // no leader can be asked
		return storedEdition(c, n)
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	api := client.Unix(n.apiSocket)
	defer api.Close()
	view, err := api.Edition(ctx)
	if err != nil {
		return storedEdition(c, n)
	}
	var met []string
	for _, member := range view.Nodes {
		if member.Node != n.name {
			continue
		}
		for _, old := range member.Old {
			if change, _ := old.Rule.Describe(); old.Pending {
				c.add(warning, fmt.Sprintf("the rule %s is pending on this node: %s", old.Rule, change.Old), old.Step)
			} else if old.Met {
				met = append(met, string(old.Rule))
			}
		}
	}
	reportEdition(c, view.Edition, met)
	if list, err := api.OldRules(ctx, ""); err == nil && len(list) > 0 {
		reportEncounters(c, list)
	}
	return view.Edition
}

func reportEncounters(c check, list []edition.Encounter) {
	var rules []string
	for _, met := range list {
		rules = append(rules, string(met.Rule))
	}
	slices.Sort(rules)
	found := "programs have met the old defaults of " + strings.Join(slices.Compact(rules), ", ")
	c.add(fine, found, "`yr edition` names the programs")
}

// projectEdition reports the edition of the working directory, if that belongs to a project or the variable is set.
func projectEdition(c check) {
	if project, err := cli.FindProjectEdition(); err != nil {
		c.add(warning, err.Error(), "correct the edition, or programs in this folder do not start")
	} else if project.Source != "" {
		c.ok("programs in this folder have edition %s (%s)", project.Edition, project.Source)
	}
}

// storedEdition reports the edition that the node had last, or else the edition that its first start would get.
func storedEdition(c check, n node) edition.Edition {
	if n.settings == nil {
		return ""
	}
	if !hasRun(n.settings) {
		c.ok("a new cluster would get edition %s", n.settings.Edition)
		return n.settings.Edition
	}
	m, err := datadir.ReadMembership(n.settings.DataDir)
	if err == nil {
		reportEdition(c, m.Edition, nil)
	}
	return m.Edition
}

func reportEdition(c check, e edition.Edition, met []string) {
	found := "the cluster has edition " + e.String()
	if len(met) > 0 {
		found += ", and this node has used the old defaults of " + strings.Join(met, ", ")
	}
	if len(edition.Changes(e, edition.Newest, edition.Cluster)) > 0 {
		found += fmt.Sprintf("; `yr edition` shows what edition %s would change", edition.Newest)
	}
	c.ok("%s", found)
}

func hasRun(s *config.Settings) bool {
	_, err := os.Stat(filepath.Join(s.DataDir, datadir.IdentityFile))
	return err == nil
}

// editionBringsTLS reports whether the next start of a stopped node would use TLS because of the edition.
func editionBringsTLS(s *config.Settings) bool {
	m, _ := datadir.ReadMembership(s.DataDir)
	isNewWithRule := !hasRun(s) && s.Edition.Has(edition.TLS)
	return s.LeavesToEdition(edition.TLS) && (m.TLS || isNewWithRule)
}

// editionAdvice returns the sentence to append to a warning that a newer edition would have prevented.
func editionAdvice(s *config.Settings, cluster edition.Edition, rule edition.Rule) string {
	if cluster.Has(rule) || !s.LeavesToEdition(rule) {
		return ""
	}
	return ". " + rule.Advice()
}
