// Package edition decides which defaults a program or a cluster gets. The rules are in editions.toml.
// Code asks for a rule by name, and never compares editions. An explicit option wins over any edition.
package edition

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strings"

	"yr/pkg/yr"
)

// Variable is the environment variable with a program's edition. It never chooses a cluster's.
const Variable = "YR_EDITION"

// Edition names a set of defaults. The empty edition means that none was named, and has the defaults of Oldest.
type Edition string

// Scope says whose edition decides about a rule.
type Scope string

// The scopes.
const (
	Program Scope = "program"
	Cluster Scope = "cluster"
)

// Rule names a default that an edition has changed.
type Rule string

// Change describes a rule.
type Change struct {
	Rule   Rule    `json:"rule"`
	Scope  Scope   `json:"scope"`
	Since  Edition `json:"since"`  // the first edition with the new default
	Old    string  `json:"old"`    // the default before that edition, as a clause
	New    string  `json:"new"`    // the default from that edition on, as a clause
	Option string  `json:"option"` // what overrides the edition
}

// Parse checks the name of an edition. The empty name is valid.
func Parse(name string) (Edition, error) {
	if name != "" && !slices.Contains(names, name) {
		return "", yr.E("choose the edition", yr.ParamInvalid,
			"edition %q is unknown; name one of %s, or upgrade yr", name, strings.Join(names, ", "))
	}
	return Edition(name), nil
}

// FromEnvironment returns the edition in Variable.
func FromEnvironment() (Edition, error) {
	e, err := Parse(strings.TrimSpace(os.Getenv(Variable)))
	if err != nil {
		return "", yr.Wrap(Variable, yr.ParamInvalid, err)
	}
	return e, nil
}

// String returns the name of the edition that applies, which is never empty.
func (e Edition) String() string { return string(cmp.Or(e, Oldest)) }

// Before reports whether e is older than other.
func (e Edition) Before(other Edition) bool { return e.position() < other.position() }

// position counts from the oldest edition. An unknown edition was stored by a later release, and so comes last.
func (e Edition) position() int {
	if i := slices.Index(names, e.String()); i >= 0 {
		return i
	}
	return len(names)
}

// Has reports whether the edition has the rule's new default.
func (e Edition) Has(r Rule) bool {
	change, known := r.Describe()
	return known && !e.Before(change.Since)
}

// Changes returns the rules of a scope that change when an edition is raised.
func Changes(from, to Edition, scope Scope) []Change {
	return slices.DeleteFunc(slices.Clone(table), func(c Change) bool {
		return c.Scope != scope || from.Has(c.Rule) || !to.Has(c.Rule)
	})
}

// Describe returns the rule's row of the table.
func (r Rule) Describe() (change Change, known bool) {
	i := slices.IndexFunc(table, func(c Change) bool { return c.Rule == r })
	if i < 0 {
		return Change{}, false
	}
	return table[i], true
}

// Advice returns the sentence that follows a warning about the rule's old default.
func (r Rule) Advice() string {
	change, _ := r.Describe()
	return fmt.Sprintf("In edition %s, %s (rule %s; see `yr edition`)", change.Since, change.New, r)
}

// Notice returns the line for a user who has met the rule's old default.
func (r Rule) Notice() string {
	change, _ := r.Describe()
	return change.Old + ". " + r.Advice()
}
