//go:build linux && !client

package cmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"yr/cli/ds"
)

// forms are the ways to say what `dscli start` starts: services from a file, whose
// option is followed by its name, or from arguments, whose option is followed by
// all that is left.
var forms = []form{
	{names: []string{"-W", "--worker_config_path", "-f", "--config_path"}, file: ds.Worker},
	{names: []string{"-C", "--coordinator_config_path"}, file: ds.Coordinator},
	{names: []string{"-w", "--worker_args"}, from: []*ds.Service{ds.Worker}},
	{names: []string{"-c", "--coordinator_args"}, from: []*ds.Service{ds.Coordinator}},
	{names: []string{"-a", "--coordinator_worker_args"}, from: []*ds.Service{ds.Coordinator, ds.Worker}},
}

type form struct {
	names []string
	file  *ds.Service // nil: from arguments
	from  []*ds.Service
}

// launchFlags are the options of start and up that say how services are started.
type launchFlags struct {
	timeout int
	home    string
	ums     bool
	numa    [6]string // in the order of numactl's options below
	local   bool
}

// numactl are its options with a value, as dscli takes them over.
var numactl = []struct{ name, letter, usage string }{
	{"cpunodebind", "N", "run on the CPUs of these `nodes`"},
	{"physcpubind", "", "run on these `CPUs`"},
	{"interleave", "i", "spread memory over these `nodes`"},
	{"preferred", "p", "take memory from this `node` first"},
	{"membind", "m", "take memory from these `nodes` only"},
}

// add adds the options. physcpubind has a letter in `up` only; in `start` that is a form.
func (l *launchFlags) add(f *pflag.FlagSet, physcpubind string) {
	f.IntVarP(&l.timeout, "timeout", "t", int(ds.DefaultTimeout/time.Second), "`seconds` that a service may take to be ready")
	f.StringVarP(&l.home, "datasystem_home_dir", "d", "", "`directory` for everything whose path begins with ./ (default: the current one)")
	f.BoolVar(&l.ums, "enable_ums", false, "start services through ums_run")
	for i, n := range numactl {
		letter := n.letter
		if n.name == "physcpubind" {
			letter = physcpubind
		}
		f.StringVarP(&l.numa[i], n.name, letter, "", "numactl: "+n.usage)
	}
	f.BoolVarP(&l.local, "localalloc", "l", false, "numactl: take memory from the node that runs")
}

// prefix is the command that starts a service, empty if it is started directly.
func (l *launchFlags) prefix() ([]string, error) {
	var prefix []string
	for i, n := range numactl {
		if l.numa[i] != "" {
			if err := ds.CheckValue(l.numa[i]); err != nil {
				return nil, err
			}
			prefix = append(prefix, fmt.Sprintf("--%s=%s", n.name, l.numa[i]))
		}
	}
	if l.local {
		prefix = append(prefix, "--localalloc")
	}
	if len(prefix) > 0 {
		prefix = append([]string{"numactl"}, prefix...)
	}
	if l.ums {
		prefix = append([]string{"ums_run"}, prefix...)
	}
	return prefix, nil
}

func (l *launchFlags) launch() (ds.Launch, error) {
	if l.timeout <= 0 {
		return ds.Launch{}, usagef("--timeout %d is no time to wait", l.timeout)
	}
	prefix, err := l.prefix()
	return ds.Launch{Home: l.home, Timeout: time.Duration(l.timeout) * time.Second, Prefix: prefix}, err
}

func dsStart(log ds.Log) *cobra.Command {
	var l launchFlags
	c := &cobra.Command{
		Use:   "start [options] (-f FILE | -C FILE | -w ARGS... | -c ARGS... | -a ARGS...)",
		Short: "Start a worker, a coordinator or both on this machine",
		Long: `Start a worker, a coordinator or both on this machine, and return when they are
ready. Exactly one of:

  -f, -W, --config_path, --worker_config_path FILE   a worker from a configuration file
  -C, --coordinator_config_path FILE                 a coordinator from one
  -w, --worker_args --NAME VALUE...                  a worker from arguments
  -c, --coordinator_args --NAME VALUE...             a coordinator from arguments
  -a, --coordinator_worker_args --NAME VALUE...      both; each gets what it knows

Arguments take everything that follows, so options stand before them.
` + "`dscli generate_config`" + ` writes files that explain every name.`,
		Example: `  dscli start -w --worker_address 10.0.0.7:31501 --etcd_address 10.0.0.1:2379 --shared_memory_size_mb 8192
  dscli start -t 30 -f worker_config.json`,
		DisableFlagParsing: true, // what follows -w is for the service
	}
	f := c.Flags()
	l.add(f, "")
	f.BoolP("help", "h", false, "show this")
	c.RunE = func(c *cobra.Command, args []string) error {
		options, what, rest := cutForm(f, args)
		if err := f.Parse(options); err != nil {
			return usagef("%v; `%s --help` lists the options", err, c.CommandPath())
		}
		if help, _ := f.GetBool("help"); help {
			return c.Help()
		}
		if f.NArg() > 0 {
			return usagef("%q is no option of start; `%s --help` shows how", f.Arg(0), c.CommandPath())
		}
		if what == nil {
			return usagef("say what to start: -f FILE, -C FILE, -w, -c or -a; `%s --help` explains them", c.CommandPath())
		}
		launch, err := l.launch()
		if err != nil {
			return err
		}
		err = what.start(c.Context(), launch, rest, log)
		var failed *ds.Failed
		if err != nil && !errors.As(err, &failed) {
			err = fmt.Errorf("Start failed: %w", err) //nolint:staticcheck // scripts look for these words
		}
		return err
	}
	return c
}

func (f *form) start(ctx context.Context, launch ds.Launch, rest []string, log ds.Log) error {
	if f.file != nil {
		return launch.StartFile(ctx, f.file, rest[0], log)
	}
	given, err := ds.ParseArguments(rest)
	if err != nil {
		return err
	}
	if len(f.from) == 1 {
		return launch.Start(ctx, f.from[0], given, log)
	}
	return launch.StartBoth(ctx, given, log)
}

// cutForm finds what says what to start. options are the rest, but after arguments,
// which take all that follows them. what is nil unless there is exactly one.
func cutForm(f *pflag.FlagSet, args []string) (options []string, what *form, rest []string) {
	for i := 0; i < len(args); i++ {
		name, value, whole := strings.Cut(args[i], "=")
		at := slices.IndexFunc(forms, func(one form) bool { return slices.Contains(one.names, name) })
		switch {
		case at < 0:
			options = append(options, args[i])
			if takesValue(f, args[i]) && i+1 < len(args) {
				i++
				options = append(options, args[i])
			}
			continue
		case what != nil:
			return options, nil, nil
		case forms[at].file == nil:
			return options, &forms[at], args[i+1:]
		case !whole:
			if i++; i == len(args) {
				return options, nil, nil
			}
			value = args[i]
		}
		what, rest = &forms[at], []string{value}
	}
	return options, what, rest
}

// takesValue reports whether an option is followed by its value.
func takesValue(f *pflag.FlagSet, arg string) bool {
	if strings.Contains(arg, "=") {
		return false
	}
	flag := f.Lookup(strings.TrimLeft(arg, "-"))
	if !strings.HasPrefix(arg, "--") && len(arg) == 2 {
		flag = f.ShorthandLookup(arg[1:])
	}
	return flag != nil && flag.NoOptDefVal == ""
}
