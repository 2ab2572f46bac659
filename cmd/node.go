//go:build linux && !client

package cmd

// The programs of a node that this binary is under other names. client.go replaces this file.

import (
	"context"
	"os"

	"yr/agent/launch/container"
	"yr/agent/launch/ownerfs"
	"yr/cli"
	"yr/cli/dsbench"
	"yr/pkg/userns"
	"yr/pkg/yr"
	contained "yr/workloads/command"
	"yr/workloads/sandboxes/guest"
)

// runNodeProcess runs a process that a node starts, if the name or the arguments select one.
func runNodeProcess(name string, args []string, version string) (status int, ok bool) {
	switch {
	case name == yr.SandboxProgram:
		return report(guest.Main(args)), true
	case name == yr.CommandProgram:
		return report(contained.Main(args)), true
	case name == userns.Program:
		return report(userns.Main()), true
	case len(args) == 1 && args[0] == container.ProbeCommand:
		return report(container.Probe()), true
	case len(args) == 2 && args[0] == ownerfs.Argument:
		return report(ownerfs.Serve(args[1])), true
	case len(args) == 2 && args[0] == container.SocketsCommand:
		return report(container.SendSockets(args[1])), true
	}
	if s := serviceOf(name); s != nil {
		return s.Serve(args, version, &cli.Output{Out: os.Stdout, Err: os.Stderr}), true
	}
	return 0, false
}

// runDataProgram runs a command line of the data system, if the name selects one.
func (a *app) runDataProgram(ctx context.Context, name string, args []string) (status int, ok bool) {
	switch name {
	case dscli:
		return a.runDscli(ctx, name, args), true
	case "dsbench", dsbench.NativeName:
		root := a.dsbenchProgram(name)
		root.SetArgs(args)
		return report(root.ExecuteContext(ctx)), true
	}
	return 0, false
}

// firstSteps are the examples of `yr --help`.
const firstSteps = `  yr start --master --host 127.0.0.1 --edition 0.6
                                      start a cluster for this machine alone
  yr new task orders                  write a project to begin with
  python program.py                   run a program (import yr; yr.init())
  yr deploy app.py:handler            put a function behind a URL
  yr dashboard                        see what runs
  yr why ID                           ask why something waits, or why it ended
  yr stop                             end the cluster`
