package cmd

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"yr/cli"
	"yr/workloads/appspec"
)

// yr deploy FOLDER.

// functionFlags are the options of yr deploy that an application declares in pyproject.toml instead.
var functionFlags = strings.Fields(`runtime working-dir pip requirements min max concurrency timeout idle-time queue-timeout
	queue-length affinity ready-path no-port initializer initializer-timeout pre-stop pre-stop-timeout public idempotent
	sessions session-contexts ready-command ready-event min-uptime buffer`)

// isProjectFolder tells a folder from the name of a Python package, whose handler `yr deploy NAME` deploys.
func isProjectFolder(arg, workingDir string) bool {
	if info, err := os.Stat(arg); err != nil || !info.IsDir() {
		return false
	}
	has := func(name string) bool {
		_, err := os.Stat(name)
		return err == nil
	}
	isPath := strings.HasPrefix(arg, ".") || strings.Contains(arg, "/")
	isModule := workingDir != "" || has(filepath.Join(arg, "__init__.py")) || has(arg+".py")
	return isPath || !isModule
}

// releaseChecks are the options of yr deploy that only a folder has.
type releaseChecks struct{ dryRun, strictClasses, upgrade bool }

func (a *app) release(c *cobra.Command, where cli.Where, given cli.DeployOptions, watch bool, checks releaseChecks) error {
	if at := slices.IndexFunc(functionFlags, c.Flags().Changed); at >= 0 {
		return usagef("--%s does not apply to a folder; declare it in pyproject.toml, as docs/applications.md shows", functionFlags[at])
	}
	opt := cli.ReleaseOptions{
		Folder: given.Entry, Name: given.Name, Tenant: given.Tenant, Description: given.Description,
		DryRun: checks.dryRun, Edition: given.Edition, AllowServerErrors: given.AllowServerErrors,
		Variables: given.Variables, Exclude: given.Code.Exclude, Hosts: given.Hosts, Upgrade: checks.upgrade,
		Overrides: appspec.Options{CPU: given.CPU, Memory: given.Memory, Resources: given.Resources, Image: given.Image},
	}
	if c.Flags().Changed("strict-classes") {
		opt.StrictClasses = &checks.strictClasses
	}
	if watch {
		return cli.WatchRelease(c.Context(), where, opt, a.out)
	}
	return cli.Release(c.Context(), where, opt, a.out)
}
