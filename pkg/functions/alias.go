package functions

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"

	"yr/pkg/durable"
	"yr/pkg/yr"
)

const totalWeight = 100 // percent

// SetAlias stores an alias named u.Version, and sets a.Revision. It fails if the alias exists, unless replace is set.
func (r *Registry) SetAlias(ctx context.Context, u yr.URN, a *yr.Alias, replace bool) error {
	if a.Version == "" && len(a.Weights) > 0 {
		a.Version = a.Weights[0].Version
	}
	if err := checkAlias(u.Version, a); err != nil {
		return err
	}
	a.Revision = revision(r.opt.Now())
	return r.change(ctx, u, func(ctx context.Context, draft *yr.Function) ([]durable.Write, error) {
		_, exists := draft.Aliases[u.Version]
		switch {
		case exists && !replace, slices.Contains(draft.Versions, u.Version):
			return nil, AliasExists.Errorf("function %s has an alias or a version %s already", u.Name, u.Version)
		case !exists && len(draft.Aliases) >= MaxAliases:
			return nil, TooManyAliases.Errorf("function %s has %d aliases, which is the limit; delete one", u.Name, MaxAliases)
		}
		for _, version := range Targets(*a) {
			if _, _, err := r.readVersion(ctx, yr.URN{Tenant: u.Tenant, Name: u.Name, Version: version}); err != nil {
				return nil, err
			}
		}
		if draft.Aliases == nil {
			draft.Aliases = map[string]yr.Alias{}
		}
		draft.Aliases[u.Version] = *a
		return nil, nil
	})
}

// DeleteAlias removes the alias u.Version.
func (r *Registry) DeleteAlias(ctx context.Context, u yr.URN) error {
	return r.change(ctx, u, func(_ context.Context, draft *yr.Function) ([]durable.Write, error) {
		if _, ok := draft.Aliases[u.Version]; !ok {
			return nil, NoAlias.Errorf("function %s has no alias %.64q", u.Name, u.Version)
		}
		delete(draft.Aliases, u.Version)
		return nil, nil
	})
}

func checkAlias(name string, a *yr.Alias) error {
	switch {
	case len(name) > 63 || !aliasName.MatchString(name) || name == "latest":
		return Invalid.Errorf("alias %.80q: up to 63 letters, digits, _ and - are possible, a letter first, but not latest", name)
	case a.Version == "":
		return Invalid.Errorf("alias %s stands for no version; name one", name)
	case len(a.Rules) > 0 && (a.Gray == "" || len(a.Weights) > 0):
		return Invalid.Errorf("alias %s has rules: it needs the version that they lead to, and no weights", name)
	}
	for _, rule := range a.Rules {
		if parts := strings.SplitN(rule, ":", 3); len(parts) != 3 || operators[parts[1]] == nil {
			return Invalid.Errorf("alias %s: %.80q is no rule; a rule is KEY:OP:VALUE, with one of = != > < >= <= in", name, rule)
		}
	}
	sum := 0
	for _, w := range a.Weights {
		sum += w.Percent
		if w.Percent < 0 || w.Percent > totalWeight {
			return BadWeights.Errorf("alias %s has a weight of %d; 0 to 100 are possible", name, w.Percent)
		}
	}
	if len(a.Weights) > 0 && sum != totalWeight {
		return BadWeights.Errorf("the weights of alias %s add up to %d; make that 100", name, sum)
	}
	return nil
}

// Targets returns the versions that an alias refers to.
func Targets(a yr.Alias) []string {
	versions := []string{a.Version, cmp.Or(a.Gray, a.Version)}
	for _, w := range a.Weights {
		versions = append(versions, w.Version)
	}
	slices.Sort(versions)
	return slices.Compact(versions)
}

// Route chooses the version that serves the next request for u, which names a version or an alias.
//
// hot: once per request.
func (r *Registry) Route(u yr.URN, parameters map[string]string) (*yr.Function, yr.URN, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if f := r.known[u]; f != nil {
		return f, u, nil
	}
	draft := r.known[u.Draft()]
	if draft == nil {
		return nil, u, notFound(u.Draft())
	}
	switch a, ok := draft.Aliases[u.Version]; {
	case !ok:
	case len(a.Weights) > 0:
		u.Version = nextWeighted(a.Weights, r.creditsOf(u, len(a.Weights)))
	case matchesRules(&a, parameters):
		u.Version = a.Gray
	default:
		u.Version = a.Version
	}
	if f := r.known[u]; f != nil {
		return f, u, nil
	}
	return nil, u, notFound(u)
}

func (r *Registry) creditsOf(alias yr.URN, versions int) []int {
	all := r.credits[alias.Draft()]
	if all == nil {
		all = map[string][]int{}
		r.credits[alias.Draft()] = all
	}
	if all[alias.Version] == nil {
		all[alias.Version] = make([]int, versions)
	}
	return all[alias.Version]
}

// nextWeighted is a smooth weighted round robin: it chooses the version that is furthest behind its weight.
func nextWeighted(weights []yr.Weight, credits []int) string {
	best := 0
	for i, w := range weights {
		credits[i] += w.Percent
		if credits[i] > credits[best] {
			best = i
		}
	}
	credits[best] -= totalWeight
	return weights[best].Version
}

// matchesRules reports whether the parameters match the rules of an alias.
func matchesRules(a *yr.Alias, parameters map[string]string) bool {
	held := 0
	for _, rule := range a.Rules {
		parts := strings.SplitN(rule, ":", 3)
		if given, ok := parameters[parts[0]]; ok && operators[parts[1]](given, parts[2]) {
			held++
		}
	}
	return held > 0 && (a.AnyRule || held == len(a.Rules))
}

var operators = map[string]func(given, value string) bool{
	"=":  func(given, value string) bool { return given == value },
	"!=": func(given, value string) bool { return given != value },
	">":  ordered(1),
	"<":  ordered(-1),
	">=": ordered(1, 0),
	"<=": ordered(-1, 0),
	"in": func(given, list string) bool {
		return slices.ContainsFunc(strings.Split(list, ","), func(value string) bool { return strings.TrimSpace(value) == given })
	},
}

// ordered returns an operator that compares two integers, and accepts the given results of cmp.Compare.
func ordered(results ...int) func(given, value string) bool {
	return func(given, value string) bool {
		a, errA := strconv.Atoi(given)
		b, errB := strconv.Atoi(value)
		return errA == nil && errB == nil && slices.Contains(results, cmp.Compare(a, b))
	}
}
