//go:build linux && !client

package cmd

import (
	"context"
	"errors"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"golang.org/x/sys/unix"

	"yr/cli"
	"yr/cli/ds"
)

// dscli is the command line of the data system. `yr ds` is the same thing.
const dscli = "dscli"

// dataSystem is `yr ds`: the commands of dscli, under this name.
func (a *app) dataSystem() *cobra.Command {
	return &cobra.Command{
		Use:                "ds COMMAND",
		Short:              "Work with the data system: keys, streams, and workers for them alone (dscli)",
		DisableFlagParsing: true,
		RunE: func(c *cobra.Command, args []string) error {
			return exitStatus(a.runDscli(c.Context(), "yr ds", args), nil)
		},
	}
}

// runDscli runs a command of dscli, which is called name, and returns the exit status.
func (a *app) runDscli(ctx context.Context, name string, args []string) int {
	root := a.dscli(name)
	root.SetArgs(args)
	return reportData(name, root.ExecuteContext(ctx))
}

// dscli is the root of its commands.
func (a *app) dscli(name string) *cobra.Command {
	log := ds.Log{Out: os.Stdout, Err: os.Stderr}
	root := &cobra.Command{
		Use:   dscli,
		Short: "Start, stop and question the workers of the data system",
		Example: `  dscli start -w --worker_address 127.0.0.1:31501 --etcd_address 127.0.0.1:2379
  dscli query cluster --etcd_address 127.0.0.1:2379
  dscli stop -w 127.0.0.1:31501`,
		Annotations:   map[string]string{cobra.CommandDisplayNameAnnotation: name},
		SilenceErrors: true, SilenceUsage: true,
		Version: ds.Version(a.version),
		Args: func(c *cobra.Command, args []string) error {
			if len(args) == 0 {
				return nil
			}
			return usagef("unknown command %q%s; `%s --help` lists the commands", args[0], didYouMean(c.SuggestionsFor(args[0])), name)
		},
		RunE: func(c *cobra.Command, _ []string) error { return c.Help() },
		PersistentPreRun: func(*cobra.Command, []string) {
			unix.Umask(0o077) // what it and its services write is nobody else's business
		},
	}
	root.SuggestionsMinimumDistance = 2
	root.SetVersionTemplate("{{.Version}}\n")
	root.SetGlobalNormalizationFunc(dashes)
	root.SetFlagErrorFunc(func(c *cobra.Command, err error) error {
		return usagef("%v; `%s --help` lists the options", err, c.CommandPath())
	})
	root.CompletionOptions.HiddenDefaultCmd = true
	root.AddCommand(dsStart(log), dsStop(log), dsUp(log), dsDown(log), dsRunScript(log), dsCollectLog(log), dsQuery())
	root.AddCommand(dsGenerate(log)...)
	root.AddCommand(a.dsbenchKV("bench"))
	root.AddCommand(a.keyCommands()...)
	for _, c := range root.Commands() {
		c.DisableFlagsInUseLine = true
	}
	return root
}

// dashes lets --worker-address be --worker_address, which is how dscli spells it.
func dashes(_ *pflag.FlagSet, name string) pflag.NormalizedName {
	return pflag.NormalizedName(strings.ReplaceAll(name, "-", "_"))
}

// reportData says how a command of dscli ended, in its way, and returns the exit status.
func reportData(name string, err error) int {
	var status exitError
	var usage usageError
	switch {
	case err == nil:
		return exitOK
	case errors.As(err, &status):
		return int(status)
	case errors.As(err, &usage):
		(&cli.Output{Err: os.Stderr}).Messagef("%s: error: %v", name, err)
		return exitUsage
	}
	ds.Log{Out: os.Stdout, Err: os.Stderr}.Errorf("%v", err)
	return exitFailed
}

// serviceOf is the service that a program name stands for.
func serviceOf(name string) *ds.Service {
	for _, s := range []*ds.Service{ds.Worker, ds.Coordinator} {
		if name == s.Name {
			return s
		}
	}
	return nil
}

func dsStop(log ds.Log) *cobra.Command {
	var file, worker, coordinator string
	c := &cobra.Command{
		Use:   "stop (-w HOST:PORT | --coordinator_address HOST:PORT | -f FILE)",
		Short: "Stop a worker or a coordinator of this machine",
		Args:  noArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if file == "" && worker == "" && coordinator == "" {
				return usagef("say which: -w HOST:PORT, --coordinator_address HOST:PORT, or -f FILE")
			}
			return ds.Stop(c.Context(), ds.StopRequest{File: file, Worker: worker, Coordinator: coordinator}, log)
		},
	}
	f := c.Flags()
	for _, name := range []string{"config_path", "worker_config_path"} {
		f.StringVarP(&file, name, shorthand(name, "config_path", "f"), "", "the worker of this configuration `file`")
	}
	f.StringVarP(&worker, "worker_address", "w", "", "the worker at `HOST:PORT`")
	f.StringVar(&coordinator, "coordinator_address", "", "the coordinator at `HOST:PORT`")
	return c
}

// shorthand gives the letter to the one of several names that has it.
func shorthand(name, which, letter string) string {
	if name == which {
		return letter
	}
	return ""
}
