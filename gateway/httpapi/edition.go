package httpapi

import (
	"yr/pkg/edition"
	"yr/pkg/yr"
)

// EditionPath is the route that shows and raises the cluster's edition.
const EditionPath = "/yr/v1/edition"

// ClusterEdition is the cluster's edition, and how far each member follows it.
type ClusterEdition struct {
	Edition edition.Edition `json:"edition"` // never empty
	Nodes   []NodeEdition   `json:"nodes"`
}

// NodeEdition has the old defaults that are in effect on a node. A rule that a setting overrides is not among them.
type NodeEdition struct {
	Node    yr.Node      `json:"node"`
	Old     []OldDefault `json:"old,omitempty"`
	Unknown string       `json:"unknown,omitempty"` // why the node could not be asked
}

// OldDefault is a rule whose old default is in effect on a node.
type OldDefault struct {
	Rule    edition.Rule `json:"rule"`
	Met     bool         `json:"met"`            // something has relied on the old default since the daemon started
	Pending bool         `json:"pending"`        // the cluster's edition has the new default, which waits for Step
	Step    string       `json:"step,omitempty"` // what to do after raising the edition; empty: it applies at once
}

// EditionChange asks for a higher edition.
type EditionChange struct {
	Edition edition.Edition `json:"edition"`
	DryRun  bool            `json:"dry_run,omitempty"` // only check that the edition could be raised
}

// OldRulesPath is the route that lists the old defaults which programs have met.
const OldRulesPath = EditionPath + "/met"

// OldRules has no pages, because each tenant's list is bounded.
type OldRules struct {
	Items []edition.Encounter `json:"items"`
}
