package meta

import (
	"cmp"
	"maps"
	"net/http"
	"slices"
	"strings"

	"yr/pkg/functions"
	"yr/pkg/yr"
)

// alias is the JSON form of an alias. Requests may give a version's name in place of its URN.
type alias struct {
	Name        string   `json:"name"`
	URN         string   `json:"aliasUrn"`
	FunctionURN string   `json:"functionUrn"`
	VersionURN  string   `json:"functionVersionUrn"`
	Version     string   `json:"functionVersion"`
	Revision    string   `json:"revisionId"`
	Description string   `json:"description"`
	Routing     string   `json:"routingType"`
	Weights     []weight `json:"routingconfig"`
	Rules       struct {
		Logic string   `json:"ruleLogic"`
		Rules []string `json:"rules"`
		Gray  string   `json:"grayVersion"`
	} `json:"routingRules"`
}

type weight struct {
	VersionURN string `json:"functionVersionUrn"`
	Weight     number `json:"weight"`
}

func (h Handler) setAlias(r *http.Request) (fields, error) {
	var b alias
	if err := read(r, &b); err != nil {
		return nil, err
	}
	if !slices.Contains([]string{"", "and", "or"}, b.Rules.Logic) || !slices.Contains([]string{"", "weight", "rule"}, b.Routing) {
		return nil, functions.Invalid.Errorf("routingType is %.20q and ruleLogic %.20q; weight or rule, and `and` or `or`, are possible", b.Routing, b.Rules.Logic)
	}
	u := draftOf(r)
	u.Version = ""
	prefix := u.String()
	a := yr.Alias{Version: strings.TrimPrefix(cmp.Or(b.Version, b.VersionURN), prefix), Description: b.Description}
	if b.Routing != "weight" {
		a.Rules, a.AnyRule, a.Gray = b.Rules.Rules, b.Rules.Logic == "or", strings.TrimPrefix(b.Rules.Gray, prefix)
	}
	if b.Routing != "rule" {
		for _, w := range b.Weights {
			a.Weights = append(a.Weights, yr.Weight{Version: strings.TrimPrefix(w.VersionURN, prefix), Percent: int(w.Weight)})
		}
	}
	u.Version = cmp.Or(r.PathValue("alias"), b.Name)
	err := h.Registry.SetAlias(r.Context(), u, &a, r.Method == http.MethodPut)
	return success(fields{"alias": showAlias(u, a)}), err
}

func showAlias(u yr.URN, a yr.Alias) alias {
	function := strings.TrimSuffix(u.String(), ":"+u.Version)
	shown := alias{
		Name: u.Version, URN: u.String(), FunctionURN: function, VersionURN: function + ":" + a.Version, Version: a.Version,
		Revision: a.Revision, Description: a.Description, Routing: "weight",
	}
	for _, w := range a.Weights {
		shown.Weights = append(shown.Weights, weight{function + ":" + w.Version, number(w.Percent)})
	}
	if len(a.Rules) > 0 {
		shown.Routing, shown.Rules.Logic, shown.Rules.Rules, shown.Rules.Gray = "rule", "and", a.Rules, function+":"+a.Gray
	}
	if a.AnyRule {
		shown.Rules.Logic = "or"
	}
	return shown
}

func (h Handler) aliases(r *http.Request) (fields, error) {
	u := draftOf(r)
	f, err := h.Registry.Current(r.Context(), u)
	if err != nil {
		return nil, err
	}
	shown := []alias{}
	for _, u.Version = range slices.Sorted(maps.Keys(f.Aliases)) {
		shown = append(shown, showAlias(u, f.Aliases[u.Version]))
	}
	return success(fields{"aliases": shown}), nil
}

func (h Handler) alias(r *http.Request) (fields, error) {
	u := resolveURN(r, r.PathValue("name"), r.PathValue("alias"))
	f, err := h.Registry.Current(r.Context(), u.Draft())
	if err != nil {
		return nil, err
	}
	a, ok := f.Aliases[u.Version]
	if !ok {
		return nil, functions.NoAlias.Errorf("function %s has no alias %.64q", u.Name, u.Version)
	}
	return success(fields{"alias": showAlias(u, a)}), nil
}

func (h Handler) removeAlias(r *http.Request) (fields, error) {
	return fields{}, h.Registry.DeleteAlias(r.Context(), resolveURN(r, r.PathValue("name"), r.PathValue("alias")))
}
