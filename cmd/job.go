package cmd

import (
	"context"
	"regexp"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"yr/cli"
	"yr/gateway/client"
	"yr/scheduler/fair"
)

func (a *app) job() *cobra.Command {
	c := &cobra.Command{
		Use:   "job",
		Short: "Run a command in the cluster, with code from this machine",
		Example: `  yr job submit --working-dir . -- python main.py
  yr job list
  yr job logs -f ID
  yr job stop ID`,
	}
	onlyCommands(c)
	list := a.listOne("jobs")
	list.Use, list.Aliases = "list", nil
	var follow bool
	logs := a.jobSubcommand("logs [-f] ID", "Show what a job printed", func(ctx context.Context, at *client.Client, name client.JobName, out *cli.Output) error {
		return cli.JobLog(ctx, at, name, follow, out)
	})
	logs.Flags().BoolVarP(&follow, "follow", "f", false, "go on until the job has ended")
	c.AddCommand(
		a.jobSubmit(), list, logs,
		a.formatFlag(a.jobSubcommand("status ID", "Show how far a job is, or why it ended", cli.JobStatus)),
		a.formatFlag(a.jobSubcommand("stop ID", "End a job, and all that it started", cli.StopJob)),
		a.formatFlag(a.jobSubcommand("delete ID", "Forget a job that has ended, and its log", cli.DeleteJob)),
	)
	return c
}

func (a *app) jobSubcommand(use, short string, do func(context.Context, *client.Client, client.JobName, *cli.Output) error) *cobra.Command {
	var t target
	var name client.JobName
	c := &cobra.Command{
		Use: use, Short: short, Args: oneArg("the ID of a job"),
		RunE: func(c *cobra.Command, args []string) error {
			name.ID = args[0]
			return a.ask(&t, func(at *client.Client) error { return do(c.Context(), at, name, a.out) })
		},
	}
	c.Flags().StringVar((*string)(&name.Tenant), "tenant", "", "the `tenant` whose job it is")
	return t.longFlags(c)
}

func (a *app) jobSubmit() *cobra.Command {
	var t target
	var opt cli.SubmitOptions
	var priority int
	var ray bool
	var variables cli.Variables
	c := &cobra.Command{
		Use:   "submit [flags] [--] COMMAND [ARG...]",
		Short: "Run a command in the cluster, show its output and end with its exit status",
		Example: `  yr job submit --working-dir . -r requirements.txt -- python train.py --epochs 3
  yr job submit --working-dir app.zip --no-wait 'python fetch.py && python report.py'`,
		RunE: func(c *cobra.Command, args []string) error {
			if len(args) == 0 {
				return usagef("yr job submit wants a command, as in `yr job submit --working-dir . -- python main.py`")
			}
			if priority < -fair.MaxPriority || priority > fair.MaxPriority {
				return usagef("--priority %d is outside %d to %d", priority, -fair.MaxPriority, fair.MaxPriority)
			}
			env, err := variables.Read()
			if err != nil {
				return err
			}
			if priority != 0 {
				env["YR_PRIORITY"] = strconv.Itoa(priority)
			}
			if ray {
				env["YR_RAY_HOOK"] = "1"
			}
			opt.Env, opt.Code.Omitted = env, variables.Files
			opt.Command = shellCommand(args)
			return a.ask(&t, func(at *client.Client) error { return exitStatus(cli.SubmitJob(c.Context(), at, opt, a.out)) })
		},
	}
	flags := c.Flags()
	flags.SetInterspersed(false) // options after the command belong to the command
	flags.StringVar(&opt.Code.Source, "working-dir", "", "a `folder` or zip to upload and run in, or the URI of a package")
	flags.StringVar(&opt.Edition, "edition", "", "its `edition` (default: $YR_EDITION, or that of the uploaded folder's project)")
	codeFlags(flags, &opt.Code)
	flags.StringVar(&opt.Image, "image", "", "run in a container of this `image`")
	flags.Func("mount", "with --image, mount a directory of the node, as `SOURCE:TARGET[:rw]`; may be repeated", addMount(&opt.Mounts))
	envFlags(c, &variables, "a variable of the job's environment")
	flags.StringVar(&opt.ID, "id", "", "the job's `ID` (default: app- and a UUID)")
	flags.StringVar((*string)(&opt.Tenant), "tenant", "", "the `tenant` whose job it is")
	resourceFlags(flags, &opt.CPU, &opt.Memory, &opt.Resources, "for the command itself")
	flags.StringArrayVar(&opt.Labels, "label", nil, "run on a node that has a label with this `key`; if repeated, with one of them")
	flags.Var(textPairs(&opt.Metadata), "metadata", "a note to keep with the job; may be repeated")
	flags.IntVar(&priority, "priority", 0, "a `number` from -10 to 10; each step doubles the job's share of a full cluster")
	flags.IntVar(&opt.Retries, "retries", 0, "start the command again up to this `number` of times if its node is lost or drained")
	flags.BoolVar(&opt.StopOnDrain, "stop-on-drain", false, "send SIGTERM as soon as its node drains, such as on a notice of preemption")
	flags.BoolVar(&ray, "ray", false, "serve \"import ray\" with yr in all Python programs of the job")
	flags.BoolVar(&opt.NoWait, "no-wait", false, "print the job's ID and return")
	return a.formatFlag(t.longFlags(c))
}

var shellWord = regexp.MustCompile(`^[\w@%+=:,./-]+$`)

// shellCommand treats a single argument as a shell command line, and several arguments as the words of a command.
func shellCommand(args []string) string {
	if len(args) == 1 {
		return args[0]
	}
	words := make([]string, len(args))
	for i, arg := range args {
		if words[i] = arg; !shellWord.MatchString(arg) {
			words[i] = "'" + strings.ReplaceAll(arg, "'", `'\''`) + "'"
		}
	}
	return strings.Join(words, " ")
}
