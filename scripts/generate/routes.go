package main

// The tables of HTTP routes, which are made from the table that the gateway authorizes requests by.

import (
	"fmt"
	"regexp"
	"strings"

	"yr/gateway"
)

// pageReference matches the mention of a page of the manual in a route's summary.
var pageReference = regexp.MustCompile(`docs/([\w-]+)\.md`)

// routeTables returns a heading and a table for each group of routes.
func routeTables() string {
	var text strings.Builder
	for _, group := range gateway.RouteGroups() {
		fmt.Fprintf(&text, "\n### %s\n\n| route | query | roles | what it does |\n|---|---|---|---|\n", group.Title)
		var patterns []string // of the present row, which neighbors with the same description share
		for i, route := range group.Routes {
			patterns = append(patterns, route.Patterns...)
			if i+1 < len(group.Routes) && describeRoute(group.Routes[i+1]) == describeRoute(route) {
				continue
			}
			fmt.Fprintf(&text, "| %s | %s |\n", codeSpans(patterns), describeRoute(route))
			patterns = nil
		}
	}
	return text.String()
}

// describeRoute returns the cells of a route's row after its patterns.
func describeRoute(route gateway.RouteRow) string {
	// The page says once that an administrator may use every route.
	roles := strings.Join(without(route.Roles, []string{"admin"}), ", ")
	switch {
	case route.Open:
		roles = "no token"
	case roles == "":
		roles = "admin"
	}
	summary := pageReference.ReplaceAllString(route.Summary, "[$1.md]($1.md)")
	return fmt.Sprintf("%s | %s | %s", codeSpans(route.Query), roles, summary)
}

func codeSpans(words []string) string {
	if len(words) == 0 {
		return ""
	}
	return "`" + strings.ReplaceAll(strings.Join(words, "`, `"), "{$}", "") + "`"
}
