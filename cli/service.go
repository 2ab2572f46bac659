package cli

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"strings"

	"yr/gateway/client"
	"yr/pkg/yr"
)

// Functions that are deployed: their names, versions and aliases.

// defaultService is the service of a function whose name includes no service.
const defaultService = "default"

// FunctionName parses NAME, SERVICE/NAME, SERVICE@NAME, 0@SERVICE@NAME or 0-SERVICE-NAME, each with or without :VERSION, or a URN. The
// cluster validates the characters of the name.
func FunctionName(text string, tenant yr.Tenant) (yr.URN, error) {
	if u, err := yr.ParseURN(text); err == nil {
		return u, nil
	}
	name, version, versioned := strings.Cut(text, ":")
	u := yr.URN{Tenant: cmp.Or(tenant, yr.DefaultTenant), Name: name, Version: version}
	service, function, both := strings.Cut(strings.ReplaceAll(strings.TrimPrefix(name, "0@"), "@", "/"), "/")
	if !both {
		service, function = defaultService, service
	}
	if service == "" || function == "" || strings.Contains(function, "/") || versioned && version == "" || strings.ContainsAny(version, ":/") {
		return u, yr.E("function", yr.ParamInvalid, "%.200q names none; write NAME or SERVICE/NAME, and :VERSION behind it for a version", text)
	}
	if !strings.HasPrefix(name, "0-") {
		u.Name = yr.ServiceName(service, function)
	}
	return u, nil
}

// shortName formats a URN in the short form that FunctionName parses.
func shortName(u yr.URN) string {
	return strings.TrimSuffix(strings.ReplaceAll(strings.TrimPrefix(u.Name, "0@"), "@", "/")+":"+u.Version, ":")
}

// Publish creates a version from the deployed code.
func Publish(ctx context.Context, c *client.Client, u yr.URN, note string, out *Output) error {
	d, err := c.Publish(ctx, u, note)
	if err != nil {
		return err
	}
	u.Version = d.Text("versionNumber")
	return out.Value(d, func() { out.Printf("%s is published\n", shortName(u)) })
}

// Undeploy deletes a function, or one version.
func Undeploy(ctx context.Context, c *client.Client, u yr.URN, out *Output) error {
	err := c.Undeploy(ctx, u)
	if err == nil {
		out.Printf("%s is deleted\n", shortName(u))
	}
	return err
}

// SetAlias points an alias at one VERSION, or at several given as VERSION=PERCENT.
func SetAlias(ctx context.Context, c *client.Client, u yr.URN, a client.Alias, targets []string, out *Output) error {
	for _, target := range targets {
		version, share, weighted := strings.Cut(target, "=")
		if a.Version = cmp.Or(a.Version, version); !weighted && len(targets) == 1 {
			break
		}
		percent, err := strconv.Atoi(strings.TrimSuffix(share, "%"))
		if err != nil {
			return yr.E("alias "+a.Name, yr.ParamInvalid, "%.80q has no share; write one version, or several as v1=90 v2=10", target)
		}
		a.Weights = append(a.Weights, client.AliasWeight{Version: version, Percent: percent})
	}
	a, err := c.SetAlias(ctx, u, a)
	if err != nil {
		return err
	}
	u.Version = a.Name
	return out.Value(a, func() { out.Printf("%s stands for %s\n", shortName(u), meaning(a)) })
}

// DeleteAlias removes an alias.
func DeleteAlias(ctx context.Context, c *client.Client, u yr.URN, name string, out *Output) error {
	err := c.DeleteAlias(ctx, u, name)
	if err == nil {
		out.Printf("alias %s of %s is deleted\n", name, shortName(u))
	}
	return err
}

// Aliases lists the aliases of a function.
func Aliases(ctx context.Context, c *client.Client, u yr.URN, out *Output) error {
	all, err := c.Aliases(ctx, u)
	if err != nil {
		return err
	}
	return out.Value(all, func() {
		var rows [][]any
		for _, a := range all {
			rows = append(rows, []any{a.Name, meaning(a)})
		}
		out.Table([]any{"ALIAS", "STANDS FOR"}, rows)
	})
}

func meaning(a client.Alias) string {
	version := func(urn string) string { return urn[strings.LastIndexByte(urn, ':')+1:] }
	if r := a.Rules; len(r.Rules) > 0 {
		return fmt.Sprintf("%s if %s, else %s", version(r.Gray), strings.Join(r.Rules, " "+r.Logic+" "), a.Version)
	}
	var shares []string
	for _, w := range a.Weights {
		shares = append(shares, fmt.Sprintf("%s=%d", version(w.Version), w.Percent))
	}
	return cmp.Or(strings.Join(shares, " "), a.Version)
}

func listServices(ctx context.Context, c *client.Client, f client.Filter, out *Output) error {
	page, err := c.Services(ctx, f)
	return show(out, page, err, func(v yr.ServiceView) []any {
		return []any{v.Name, v.Version, v.Tenant, v.Interface, v.Node, v.Min, v.Max, v.Instances, v.Starting, v.Running, v.Queued, brief(v.Reason, 120)}
	}, "NAME", "VERSION", "TENANT", "INTERFACE", "NODE", "MIN", "MAX", "INSTANCES", "STARTING", "RUNNING", "QUEUED", "REASON")
}
