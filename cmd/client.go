//go:build !linux || client

package cmd

// The client has the remote commands only. This file replaces the others with commands that say so.

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"yr/cli"
)

// firstSteps are the examples of `yr --help`.
const firstSteps = `  yr login HOST:PORT                  use a cluster; its nodes run on Linux
  yr new task orders                  write a project to begin with
  python program.py                   run a program (import yr; yr.init())
  yr deploy app.py:handler            put a function behind a URL
  yr dashboard                        see what runs
  yr why ID                           ask why something waits, or why it ended`

// needsNode returns a command that the help omits, and that fails with any arguments.
func needsNode(name string) *cobra.Command {
	return &cobra.Command{
		Use:                name,
		Short:              "This command is available only on Linux, where nodes run",
		Hidden:             true,
		DisableFlagParsing: true,
		RunE:               func(c *cobra.Command, _ []string) error { return cli.NeedsNode(c.CommandPath()) },
	}
}

func (*app) start() *cobra.Command          { return needsNode("start") }
func (*app) stop() *cobra.Command           { return needsNode("stop") }
func (*app) leave() *cobra.Command          { return needsNode("leave") }
func (*app) health() *cobra.Command         { return needsNode("health") }
func (*app) doctor() *cobra.Command         { return needsNode("doctor") }
func (*app) bench() *cobra.Command          { return needsNode("bench") }
func (*app) dataSystem() *cobra.Command     { return needsNode("ds") }
func (*app) verifyBackup() *cobra.Command   { return needsNode("verify") }
func (*app) restore() *cobra.Command        { return needsNode("restore") }
func (*app) appsRestore() *cobra.Command    { return needsNode("restore") }
func (*app) recover() *cobra.Command        { return needsNode("recover") }
func (*app) resetNode() *cobra.Command      { return needsNode("reset-node") }
func (*app) actorsOperator() *cobra.Command { return needsNode("operator") }
func actorsRun() *cobra.Command             { return needsNode("run") }
func superviseCommand() *cobra.Command      { return needsNode("supervise") }
func daemonCommand() *cobra.Command         { return needsNode("daemon") }

// normalize changes nothing, because only `yr start` has options to rewrite.
func (*app) normalize(_ *cobra.Command, args []string) []string { return args }

func runNodeProcess(string, []string, string) (status int, ok bool) { return 0, false }

func (*app) runDataProgram(_ context.Context, name string, _ []string) (status int, ok bool) {
	if name == "dscli" || strings.HasPrefix(name, "dsbench") || strings.HasPrefix(name, "datasystem_") {
		return report(cli.NeedsNode(name)), true
	}
	return 0, false
}
