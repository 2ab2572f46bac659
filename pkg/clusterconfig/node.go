package clusterconfig

// What one node takes from the stored settings, adds to them, and reports about them. No I/O.

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"yr/pkg/config"
	"yr/pkg/yr"
)

// Node is a member of the cluster, with its own configuration.
type Node struct {
	Name     yr.Node
	Identity string // of its data directory
	Cluster  yr.ClusterID
	Own      config.Groups

	IsMaster     bool
	IsRecovering bool // this master begins a cluster that replaces a lost one, and takes over all of its settings
}

func (n Node) uses(name string) bool {
	g, isKnown := config.FindGroup(name)
	return isKnown && (n.IsMaster || !g.MastersOnly)
}

// isOfOriginal reports whether a restore has brought a group that only the original cluster may use.
func (n Node) isOfOriginal(name string, stored Stored) bool {
	g, _ := config.FindGroup(name)
	return g.Exclusive && stored.Cluster != n.Cluster
}

// Contribute puts a starting master's configuration into a Record. It returns warnings about what that replaces or removes.
func (n Node) Contribute(r Record) (warnings []string) {
	if !n.IsMaster {
		return nil
	}
	for _, name := range r.names() {
		stored := r.Groups[name]
		g, _ := config.FindGroup(name)
		isWithdrawn := n.Own[name] == nil && !g.Permanent && slices.Contains(stored.Sources, n.Identity)
		switch {
		case n.IsRecovering: // the former masters join without their settings, which must not remove any
			stored.Cluster, stored.Sources = n.Cluster, nil
			r.Groups[name] = stored
		case n.isOfOriginal(name, stored):
			delete(r.Groups, name)
			if n.Own[name] == nil {
				warnings = append(warnings, fmt.Sprintf("this cluster does not take over the original's settings of %s, "+
					"because the original may still run. To use them, start this master with: %s", name, describe(stored.Values)))
			}
		case isWithdrawn:
			delete(r.Groups, name)
			warnings = append(warnings, fmt.Sprintf("the cluster's settings of %s are removed, "+
				"because this master no longer has them: %s", name, describe(stored.Values)))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(n.Own)) {
		stored, isStored := r.Groups[name]
		if isStored && stored.isSetByCommand() {
			continue
		}
		if keys := differences(n.Own[name], stored.Values); isStored && keys != "" {
			warnings = append(warnings, fmt.Sprintf("this master's configuration has changed the cluster's settings of %s in %s", name, keys))
		}
		if !slices.Contains(stored.Sources, n.Identity) {
			stored.Sources = append(stored.Sources, n.Identity)
		}
		r.Groups[name] = Stored{Values: n.Own[name], Master: n.Name, Sources: stored.Sources, Cluster: n.Cluster}
	}
	return warnings
}

// Inherited returns the stored groups that apply instead of the node's own configuration.
func (n Node) Inherited(r Record) config.Groups {
	inherited := config.Groups{}
	for name, stored := range r.Groups {
		if n.uses(name) && !n.isOfOriginal(name, stored) && (stored.isSetByCommand() || n.Own[name] == nil) {
			inherited[name] = stored.Values
		}
	}
	return inherited
}

// Refresh updates the groups that a running node has inherited, as far as they change without a restart.
func (n Node) Refresh(inherited config.Groups, r Record) config.Groups {
	isLive := func(name string) bool {
		g, _ := config.FindGroup(name)
		return g.Live
	}
	next := n.Inherited(r)
	maps.DeleteFunc(next, func(name string, _ config.Values) bool { return !isLive(name) })
	for name, values := range inherited {
		if !isLive(name) {
			next[name] = values
		}
	}
	return next
}

// Disagreements reports each group in which the node differs from the cluster. It names keys, and no values.
func (n Node) Disagreements(inherited config.Groups, r Record) (all []yr.Finding) {
	names := slices.Concat(r.names(), slices.Collect(maps.Keys(n.Own)), slices.Collect(maps.Keys(inherited)))
	slices.Sort(names)
	wanted := n.Inherited(r)
	for _, name := range slices.Compact(names) {
		stored, isStored := r.Groups[name]
		if !n.uses(name) {
			continue
		}
		own := n.Own[name]
		inUse, next := orOwn(inherited, name, own), orOwn(wanted, name, own)
		add := func(found, advice string, args ...any) {
			all = append(all, yr.Finding{Check: "settings", Found: fmt.Sprintf(found, args...), Advice: advice})
		}
		keys := differences(own, stored.Values)
		switch pending := differences(inUse, next); {
		case pending != "":
			add("the cluster's settings of %s have changed in %s since this node started",
				"stop and start this node to apply them", name, pending)
		case own == nil || keys == "":
		case isStored && stored.isSetByCommand():
			add("this node's configuration of %s is ignored, because `yr config set` has stored another in %s",
				"remove those keys from the node's configuration; `yr config show` has the values that apply", name, keys)
		case isStored:
			add("this node uses its own configuration of %s, which differs in %s from the cluster's, stored by master %s",
				"make the configurations equal, or choose the values for all nodes with `yr config set`", name, keys, stored.Master)
		case n.IsMaster:
			add("this master uses its own configuration of %s, which the cluster no longer has",
				"remove it from the node's configuration, or stop and start this master to store it", name)
		}
	}
	return all
}

func orOwn(inherited config.Groups, name string, own config.Values) config.Values {
	if values, isInherited := inherited[name]; isInherited {
		return values
	}
	return own
}

// differences lists the keys in which two groups differ.
func differences(a, b config.Values) string {
	var keys []string
	for _, values := range []config.Values{a, b} {
		for key := range values {
			if a[key] != b[key] {
				keys = append(keys, key)
			}
		}
	}
	slices.Sort(keys)
	return strings.Join(slices.Compact(keys), ", ")
}

// Shown returns a value as people may see it.
func Shown(key, value string) string {
	if config.IsSecret(key) || config.IsSecret(value) && strings.HasPrefix(key, "pools.") {
		return "(hidden)"
	}
	return value
}

func describe(values config.Values) string {
	var pairs []string
	for _, key := range slices.Sorted(maps.Keys(values)) {
		pairs = append(pairs, key+"="+Shown(key, values[key]))
	}
	return strings.Join(pairs, " ")
}
