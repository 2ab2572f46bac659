// Package cmd is the command line of yr: one file per command, flags in, one
// call out, no logic.
package cmd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"yr/cli"
	"yr/pkg/discovery"
	"yr/pkg/yr"
)

// Exit statuses.
const (
	exitOK     = 0
	exitFailed = 1
	exitUsage  = 2
)

var defaultPrefix = discovery.CurrentPrefix()

// otherNames are the programs that this binary will also be, by the name under
// which it is called.
var otherNames = map[string]string{
	"yrcluster": "tokens of an identity service",
	"adx":       "agent deployment",
}

// app is what every command gets.
type app struct {
	version string
	begun   time.Time
	out     *cli.Output
	format  string // -o
	config  string // -c
}

// Main runs the program that name stands for and returns its exit status.
func Main(name string, args []string, version string) int {
	if status, ok := runNodeProcess(name, args, version); ok {
		return status
	}
	if what, ok := otherNames[name]; ok {
		_, _ = fmt.Fprintf(os.Stderr, "%s (%s) is not part of yr %s yet; this binary answers to `yr` only\n", name, what, version)
		return exitUsage
	}
	a := &app{version: version, begun: time.Now(), out: &cli.Output{Out: os.Stdout, Err: os.Stderr}}
	ctx, stop := context.Background(), func() {}
	if !ownSignals(args) {
		ctx, stop = signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	}
	defer stop()
	if name == "yrcli" {
		return a.runYrcli(ctx, args)
	}
	if status, ok := a.runDataProgram(ctx, name, args); ok {
		return status
	}
	root := a.root()
	root.SetArgs(a.normalize(root, args))
	return report(root.ExecuteContext(ctx))
}

// Commands returns the tree of yr's commands, from which the manual pages are made.
func Commands(version string) *cobra.Command {
	return (&app{version: version, out: &cli.Output{}}).root()
}

// ownSignals tells the commands that run for as long as the node does, and treat
// signals themselves.
func ownSignals(args []string) bool {
	return len(args) > 0 && (args[0] == "supervise" || args[0] == "daemon")
}

func (a *app) root() *cobra.Command {
	root := &cobra.Command{
		Use:   "yr",
		Short: "Run functions, services, durable tasks and actors on one machine or many",
		Long: `yr runs your code on one machine or many: parallel functions, HTTP services,
batch jobs, durable tasks and actors, with a cache and streams in shared memory.
It needs no database or broker. Programs are in Python, C++, Java or Go.`,
		Example:           firstSteps,
		SilenceErrors:     true,
		SilenceUsage:      true,
		Version:           a.version,
		PersistentPreRunE: func(*cobra.Command, []string) error { return a.checkFormat() },
	}
	onlyCommands(root)
	root.SetVersionTemplate("yr version: {{.Version}}\n")
	root.SetGlobalNormalizationFunc(underscores)
	root.SetFlagErrorFunc(flagError)
	root.PersistentFlags().StringVarP(&a.config, "config", "c", "", "configuration `file` (default /etc/yuanrong/config.toml, if there is one)")
	root.PersistentFlags().BoolVarP(&a.out.Verbose, "verbose", "v", false, "say more")
	root.CompletionOptions.HiddenDefaultCmd = false
	addGroup(root, "Get started", a.start(), a.stop(), a.newProject(), a.dashboard(), a.doctor())
	addGroup(root, "Applications", a.deploy(), a.apps(), a.secrets())
	addGroup(root, "Services", a.invoke(), a.result(), a.rollback(), a.publish(), a.alias(), a.undeploy())
	addGroup(root, "Jobs, tasks and actors", a.job(), a.tasks(), a.schedules(), a.triggers(), a.actors(), a.multinode(), a.ray())
	addGroup(root, "Keys and streams", a.dataSystem(), a.stream())
	addGroup(root, "Inspect", a.list(), a.why(), a.logs(), a.top(), a.status(), a.health(), a.bench())
	addGroup(root, "Manage nodes", a.nodes(), a.pools(), a.cordon(), a.uncordon(), a.drain(), a.evict(), a.giveUp(),
		a.move(), a.leave(), a.masters(), a.edition(), a.images(), a.configCommand())
	addGroup(root, "Backup and recovery", a.backup(), a.restore(), a.recover(), a.resetNode())
	addGroup(root, "Security", a.login(), a.logout(), a.token(), a.tenants(), a.credentials(), a.cert(), a.audit())
	root.AddCommand(a.versionCommand(), superviseCommand(), daemonCommand(), packCommand())
	for _, c := range root.Commands() {
		c.DisableFlagsInUseLine = true
	}
	return root
}

// addGroup adds commands that the help lists under one heading.
func addGroup(root *cobra.Command, title string, commands ...*cobra.Command) {
	root.AddGroup(&cobra.Group{ID: title, Title: title + ":"})
	for _, c := range commands {
		c.GroupID = title
	}
	root.AddCommand(commands...)
}

// onlyCommands makes c a command that only has others: it shows its help, or says which one was meant.
func onlyCommands(c *cobra.Command) {
	c.SuggestionsMinimumDistance = 2
	c.RunE = func(c *cobra.Command, _ []string) error { return c.Help() }
	c.Args = func(c *cobra.Command, args []string) error {
		if len(args) == 0 {
			return nil
		}
		return usagef("unknown command %q%s; `%s --help` lists the commands", args[0], didYouMean(c.SuggestionsFor(args[0])), c.CommandPath())
	}
}

func flagError(c *cobra.Command, err error) error {
	var similar []string
	if name, unknown := strings.CutPrefix(err.Error(), "unknown flag: --"); unknown {
		similar = similarFlag(c.Flags(), name)
	}
	return usagef("%v%s; `%s --help` lists the options", err, didYouMean(similar), c.CommandPath())
}

// underscores lets --port_policy be --port-policy: openYuanrong has both.
func underscores(_ *pflag.FlagSet, name string) pflag.NormalizedName {
	return pflag.NormalizedName(strings.ReplaceAll(name, "_", "-"))
}

// formatFlag adds -o to a command that can answer in JSON.
func (a *app) formatFlag(c *cobra.Command) *cobra.Command {
	c.Flags().StringVarP(&a.format, "output", "o", "table", "`format`: table or json")
	_ = c.RegisterFlagCompletionFunc("output", cobra.FixedCompletions([]string{"table", "json"}, cobra.ShellCompDirectiveNoFileComp))
	return c
}

// checkFormat obeys -o.
func (a *app) checkFormat() error {
	switch a.format {
	case "", "table":
	case "json":
		a.out.JSON = true
	default:
		return usagef("-o %s is not a format; there are table and json", a.format)
	}
	return nil
}

// usageError makes the exit status 2.
type usageError struct{ error }

func usagef(format string, args ...any) error { return usageError{fmt.Errorf(format, args...)} }

// exitError ends with a status after everything has been said.
type exitError int

func (e exitError) Error() string { return fmt.Sprintf("exit status %d", int(e)) }

// exitStatus passes on the status of something that was run.
func exitStatus(status int, err error) error {
	if err != nil || status == exitOK {
		return err
	}
	return exitError(status)
}

func report(err error) int {
	var status exitError
	var usage usageError
	switch {
	case err == nil:
		return exitOK
	case errors.As(err, &status):
		return int(status)
	}
	code, out := yr.CodeOf(err), &cli.Output{Err: os.Stderr}
	if code == yr.Internal || errors.As(err, &usage) {
		out.Messagef("error: %v", err)
	} else {
		out.Messagef("error: %v (%s, %d)", err, code, int(code))
	}
	if errors.As(err, &usage) {
		return exitUsage
	}
	return exitFailed
}

func didYouMean(names []string) string {
	if len(names) == 0 {
		return ""
	}
	return ", did you mean " + strings.Join(names, " or ") + "?"
}

// noArgs is cobra.NoArgs as a usage error.
func noArgs(c *cobra.Command, args []string) error {
	if len(args) > 0 {
		return usagef("%s takes no argument, but got %q; `%s --help` shows how", c.CommandPath(), args[0], c.CommandPath())
	}
	return nil
}

// oneArg wants exactly one argument, which what names.
func oneArg(what string) cobra.PositionalArgs {
	return func(c *cobra.Command, args []string) error {
		if len(args) != 1 {
			return usagef("%s wants one argument, %s, but got %d", c.CommandPath(), what, len(args))
		}
		return nil
	}
}

// usageArgs makes the complaint of a check of cobra's a usage error.
func usageArgs(check cobra.PositionalArgs) cobra.PositionalArgs {
	return func(c *cobra.Command, args []string) error {
		if err := check(c, args); err != nil {
			return usagef("%s: %v; `%s --help` shows how", c.CommandPath(), err, c.CommandPath())
		}
		return nil
	}
}
