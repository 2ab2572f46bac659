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
		for _, route := range group.Routes {
			roles := strings.Join(route.Roles, ", ")
			if route.Open {
				roles = "no token"
			}
			summary := pageReference.ReplaceAllString(route.Summary, "[$1.md]($1.md)")
			fmt.Fprintf(&text, "| %s | %s | %s | %s |\n", codeSpans(route.Patterns), codeSpans(route.Query), roles, summary)
		}
	}
	return text.String()
}

func codeSpans(words []string) string {
	if len(words) == 0 {
		return ""
	}
	return "`" + strings.ReplaceAll(strings.Join(words, "`, `"), "{$}", "") + "`"
}
