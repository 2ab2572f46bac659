package config

// The settings that concern the whole cluster. They form groups, which a node either sets itself or takes from the
// cluster as a whole. settings.toml assigns keys to groups, and pkg/clusterconfig stores the groups.

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"yr/pkg/edition"
	"yr/pkg/quota"
	"yr/pkg/yr"
)

// Values has the settings of a group that differ from their defaults, by dotted key. A pool and the quota file are one
// value each, as JSON.
type Values map[string]string

// Groups has the values of groups by their names.
type Groups map[string]Values

// The names of groups that other packages ask for.
const (
	BackupsGroup     = "backups"
	SecondLevelGroup = "second-level"
)

const (
	poolsGroup = "pools" // each pool is a group of its own, "pools.NAME"
	quotaGroup = "quota-file"
	quotaKey   = "function_master.args.quota_config_file"
)

// Group says how nodes use a group.
type Group struct {
	MastersOnly bool // other nodes ignore the group
	Live        bool // a change applies at once; otherwise at each node's next start
	Permanent   bool // it stays stored when a master no longer names it
	Exclusive   bool // it names machines or storage that a restored copy of the cluster must not use unasked

	command string // changes the group instead of `yr config set`
	apply   func(*reader, *Settings)
}

var groups = map[string]Group{
	BackupsGroup:     {MastersOnly: true, Live: true, Permanent: true, apply: func(r *reader, s *Settings) { s.Backups = r.backups() }},
	"node-timeouts":  {MastersOnly: true, Live: true, apply: func(r *reader, s *Settings) { s.Timeouts = r.nodeTimeouts() }},
	poolsGroup:       {MastersOnly: true, Exclusive: true, command: "yr pools set", apply: applyPool},
	quotaGroup:       {MastersOnly: true, command: "yr tenants quota", apply: applyQuotas},
	SecondLevelGroup: {Exclusive: true, command: "yr start --master", apply: applySecondLevel}, // which tries the place
	"second-holder":  {apply: func(r *reader, s *Settings) { s.SecondHolder = r.truth("ds_worker", "args", "second_holder") }},
	"code-bucket":    {apply: func(r *reader, s *Settings) { s.CodeStore = r.bucket("values", "code") }},
	"rebalancing":    {apply: func(r *reader, s *Settings) { s.Rebalance.Interval = r.rebalance().Interval }},
	"priorities":     {apply: (*reader).priorities},
	"actors": {apply: func(r *reader, s *Settings) {
		ports := s.Actors.Ports
		s.Actors = r.actors()
		s.Actors.Ports = ports
	}},
}

// FindGroup returns false for a group of a later release.
func FindGroup(name string) (g Group, ok bool) {
	kind, _, _ := strings.Cut(name, ".")
	g, ok = groups[kind]
	return g, ok
}

func applyPool(r *reader, s *Settings) {
	for name, text := range r.c.table("pools") {
		var table map[string]any
		_ = json.Unmarshal([]byte(fmt.Sprint(text)), &table) // the next line refuses an empty table
		s.Pools = append(slices.Clone(s.Pools), r.pool(name, table))
	}
	slices.SortFunc(s.Pools, func(a, b Pool) int { return strings.Compare(a.Name, b.Name) })
}

func applyQuotas(r *reader, s *Settings) {
	var err error
	if s.Tenants.Quotas, err = quota.Parse([]byte(r.text(strings.Split(quotaKey, ".")...))); err != nil {
		r.fail(yr.Wrap("read the stored quota file", yr.ParamInvalid, err))
	}
}

func applySecondLevel(r *reader, s *Settings) {
	ownName := s.SecondLevel.Cluster
	s.SecondLevel = r.secondLevel()
	s.SecondLevel.Cluster = cmp.Or(s.SecondLevel.Cluster, ownName)
	s.Overridden = slices.DeleteFunc(slices.Clone(s.Overridden), func(rule edition.Rule) bool { return rule == edition.BucketHTTPS })
	if r.text("ds_worker", "args", "obs_https_enabled") != "" {
		s.Overridden = append(s.Overridden, edition.BucketHTTPS)
	}
}

// ownGroups returns the groups in which this node's configuration differs from the defaults.
func (r *reader) ownGroups(s *Settings) Groups {
	own := Groups{}
	for _, e := range Entries() {
		if e.Group == "" || e.Group == poolsGroup || e.Group == quotaGroup {
			continue
		}
		if value := r.text(strings.Split(e.Key, ".")...); value != textAt(r.c.defaults, e.Key) {
			if own[e.Group] == nil {
				own[e.Group] = Values{}
			}
			own[e.Group][e.Key] = value
		}
	}
	if s.Backups.Dir == "" && s.Backups.Bucket.Name == "" { // or it would replace the cluster's schedule with none
		for _, key := range slices.Sorted(maps.Keys(own[BackupsGroup])) {
			r.noEffect(key, "this node names no directory or bucket of backups; name one, or use `yr config set`")
		}
		delete(own, BackupsGroup)
	}
	for _, p := range s.Pools {
		text, _ := json.Marshal(p.Table) // the table of a valid pool has only texts, finite numbers and lists
		own[poolsGroup+"."+p.Name] = Values{poolsGroup + "." + p.Name: string(text)}
	}
	if r.quotaFile != "" {
		own[quotaGroup] = Values{quotaKey: r.quotaFile}
	}
	return own
}

// textAt returns the value of a dotted key in a tree, or "".
func textAt(tree map[string]any, key string) string {
	var value any = tree
	for name := range strings.SplitSeq(key, ".") {
		table, _ := value.(map[string]any)
		if value = table[name]; value == nil {
			return ""
		}
	}
	return fmt.Sprint(value)
}

// Inherit replaces settings with groups of the cluster. It changes no other field, and nothing that a copy of s shares.
func (s *Settings) Inherit(inherited Groups) error {
	for _, name := range slices.Sorted(maps.Keys(inherited)) {
		g, isKnown := FindGroup(name)
		if !isKnown {
			continue
		}
		chosen := map[string]any{}
		for key, value := range inherited[name] {
			Put(chosen, strings.Split(key, "."), value)
		}
		defaults, _ := parse(Defaults) // Load has checked them
		r := reader{c: assemble(defaults, chosen, nil)}
		if g.apply(&r, s); r.err != nil {
			return r.err
		}
	}
	return nil
}

// Flatten returns the values of a tree by their dotted keys.
func Flatten(tree map[string]any) Values {
	flat := Values{}
	for name, value := range tree {
		table, isTable := value.(map[string]any)
		if !isTable {
			flat[name] = fmt.Sprint(value)
		}
		for key, text := range Flatten(table) {
			flat[name+"."+key] = text
		}
	}
	return flat
}

// Change returns the groups that some changes concern, with those changes applied to the present values.
func Change(present Groups, changes Values) (Groups, error) {
	const op = "change the cluster's settings"
	defaults, _ := parse(Defaults) // Load has checked them
	changed := Groups{}
	for _, key := range slices.Sorted(maps.Keys(changes)) {
		e, isKnown := Explain(key)
		switch {
		case !isKnown:
			return nil, yr.E(op, yr.ParamInvalid, "there is no setting %.80q; `yr config template` lists them", key)
		case e.Group == "":
			return nil, yr.E(op, yr.ParamInvalid, "%s belongs to each node; give it to `yr start`", key)
		case groups[e.Group].command != "":
			return nil, yr.E(op, yr.ParamInvalid, "%s cannot be set here; use `%s`", key, groups[e.Group].command)
		case changed[e.Group] == nil:
			changed[e.Group] = Values{}
			maps.Copy(changed[e.Group], present[e.Group])
		}
		changed[e.Group][e.Key] = changes[key]
		if changes[key] == textAt(defaults, e.Key) {
			delete(changed[e.Group], e.Key)
		}
	}
	return changed, new(Settings).Inherit(changed)
}
