//go:build linux && !client

package cmd

import (
	"fmt"
	"os"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"yr/cli"
	"yr/pkg/config"
	"yr/pkg/discovery"
	"yr/pkg/edition"
	"yr/pkg/session"
	"yr/pkg/yr"
)

// startFlags are the options of `yr start` that are not configuration keys.
type startFlags struct {
	master, temporary, insecure, tls bool
	set                              []string
	masterAddress, masterInfo, join  string
	masters, stateDir, credential    string
	token                            tokenFlags
	machine                          machineFlags
	prefix, policy, block, output    string
	acmeEmail, edition               string
	owner                            int
	logToStdout                      bool
}

func (a *app) start() *cobra.Command {
	f := &startFlags{}
	c := &cobra.Command{
		Use:   "start --master | --join HOST:PORT [options] [-s KEY=VALUE]...",
		Short: "Start a cluster on this machine, or join another's",
		Long: `Start a cluster on this machine, or join the one of another machine, and return
when the node is ready. ` + "`yr start --master`" + ` shows the command that joins it.

Common settings have options of their own. -s sets any configuration key, as
TOML; texts need their quotes, and the shell must leave them alone. All -s
together are one TOML document. Options win over -s, that over the environment,
that over the file, and that over the built-in values, which
` + "`yr config template`" + ` shows.`,
		Example: `  yr start --master --edition 0.6             with TLS, and the other recommended defaults
  yr start --master --edition 0.6 --host 127.0.0.1    for this machine alone
  yr start --master --edition 0.6 --cpus 4 --memory 8G --gpus --resource ssd=1
  yr start --master -s 'values.log_level="DEBUG"'
  yr start --master --block true              stay until the cluster ends
  yr start --join 10.0.0.1:22770 --token-file token
  yr start --master --edition 0.6 --masters 10.0.0.1,10.0.0.2,10.0.0.3 --token-file token    on each of the three`,
		Args: func(c *cobra.Command, args []string) error {
			if f.machine.gpus && len(args) == 1 && (args[0] == "all" || isNumber(args[0])) {
				return usagef("--gpus takes no value and offers all GPUs; to offer some, set CUDA_VISIBLE_DEVICES=0,1")
			}
			return noArgs(c, args)
		},
	}
	flags := c.Flags()
	flags.BoolVar(&f.master, "master", false, "be a master: the first node of a cluster, or one of --masters")
	flags.StringVar(&f.masters, "masters", "", "the `ADDRESSES` of all masters, HOST[:PORT] with commas, the same on each of them")
	flags.StringVar(&f.join, "join", "", "join the cluster of the master at `HOST:PORT`, as one of its masters with --master; several with commas")
	flags.StringVar(&f.credential, "pool-credential", "", "be a node of a pool, with the credential in this `FILE` (- is standard input); stays until the node ends, and drains it on SIGTERM or SIGUSR1")
	f.token.add(flags)
	flags.StringVar(&f.edition, "edition", "", "give a new cluster the defaults of this `EDITION`, such as 0.6; the cluster keeps it, and joining nodes inherit it")
	flags.BoolVar(&f.tls, "tls", false, "encrypt the cluster's connections, with certificates that are made from its token; --tls=false overrides the edition")
	flags.StringVar(&f.acmeEmail, "acme-email", "", "serve applications' hosts at ports 80 and 443 with certificates from Let's Encrypt, whose terms you accept as this `ADDRESS`")
	f.machine.add(flags)
	flags.StringVar(&f.masterAddress, "master-address", "", "join the cluster of this `URL`, http(s)://HOST:PORT")
	flags.StringVar(&f.masterInfo, "master-info", "", "join the cluster of this master info `line`")
	flags.StringArrayVarP(&f.set, "set", "s", nil, "set a configuration `KEY=VALUE` (TOML); may be repeated")
	flags.StringVar(&f.policy, "port-policy", "RANDOM", "`policy` for a default port that is busy: RANDOM takes a free one, FIX fails")
	flags.StringVar(&f.block, "block", "false", "`true`: stay until the cluster ends; Ctrl-C leaves it running, SIGTERM ends it")
	flags.BoolVar(&f.logToStdout, "log-to-stdout", false, "print the logs of all components while the command runs; for containers, with --block true")
	flags.StringVar(&f.prefix, "log-dir-prefix", "", "`directory` of sessions, logs and data (default "+discovery.OwnPrefix()+", with the data in this user's place for state)")
	flags.StringVar(&f.stateDir, "state-dir", "", "keep the data in this `directory` unless values.data_dir is set, and move it there from the directory of sessions")
	flags.BoolVar(&f.temporary, "temporary", false, "a cluster on loopback that ends, with its data, when its owner does")
	flags.BoolVar(&f.insecure, "insecure", false, "ask for no token over TCP: whoever reaches the ports may do everything")
	flags.IntVar(&f.owner, "owner-pid", 0, "the `process` that owns a temporary cluster (default: the one that called yr)")
	flags.StringVarP(&f.output, "output", "o", "table", "`format`: table or json; anything else is a file for the master info line")
	_ = flags.MarkHidden("owner-pid")
	_ = c.RegisterFlagCompletionFunc("port-policy", cobra.FixedCompletions([]string{"RANDOM", "FIX"}, cobra.ShellCompDirectiveNoFileComp))
	legacyFlags(flags)
	c.RunE = func(c *cobra.Command, _ []string) error {
		if flags.Changed("acme-email") && f.acmeEmail == "" {
			return usagef("--acme-email is empty; give it an address, or leave it out")
		}
		if flags.Changed("edition") && f.edition == "" {
			return usagef("--edition is empty; name one, such as %s, or leave it out", edition.Newest)
		}
		given := legacyTree(flags, f.master || f.temporary)
		if flags.Changed("tls") {
			config.Put(given, []string{"values", "fs", "tls", "from_token"}, f.tls)
		}
		if err := f.machine.put(flags, given); err != nil {
			return err
		}
		opt, err := a.startOptions(f, given)
		if err != nil {
			return err
		}
		if f.logToStdout {
			opt.Config, opt.LogCopy = opt.Config.With(true, "values", "fs", "log", "also_log_to_stderr"), &cli.LogCopy{To: a.out.Out}
			defer opt.LogCopy.Close()
		}
		if flags.Changed("pool-credential") {
			if err := checkPoolFlags(flags); err != nil {
				return err
			}
			return cli.RunPoolNode(c.Context(), opt, f.credential, a.out)
		}
		signals := cli.BlockSignals()
		started, err := cli.Start(c.Context(), opt, a.out)
		if err != nil {
			return err
		}
		if err := cli.Announce(started, a.out); err != nil {
			return err
		}
		if !f.temporary {
			cli.WarnOfLogin(a.out)
		}
		if strings.EqualFold(f.block, "true") || f.block == "1" {
			return exitStatus(cli.Block(started, signals, a.out))
		}
		return nil
	}
	return c
}

func (a *app) startOptions(f *startFlags, given map[string]any) (cli.StartOptions, error) {
	var opt cli.StartOptions
	if !f.master && f.temporary {
		f.master = true
	}
	if err := f.consistent(); err != nil {
		return opt, err
	}
	if !isTruth(f.block) {
		return opt, usagef("--block %s is neither true nor false", f.block)
	}
	switch strings.ToUpper(f.policy) {
	case "RANDOM":
	case "FIX":
		opt.FixPorts = true
	default:
		return opt, usagef("--port-policy %s is neither FIX nor RANDOM", f.policy)
	}
	switch f.output {
	case "table":
	case "json":
		a.out.JSON = true
	default:
		opt.InfoFile = f.output
	}
	if f.temporary && f.owner == 0 {
		f.owner = os.Getppid()
	}
	if err := ownerAllowed(f.owner); err != nil {
		return opt, err
	}
	if err := f.place(given); err != nil {
		return opt, err
	}
	cfg, err := a.loadConfig(f.set, given)
	opt.MasterURL, opt.StateDir = f.masterAddress, f.stateDir
	opt.Master, opt.Temporary, opt.OwnerPID, opt.Prefix = f.master, f.temporary, f.owner, f.prefix
	opt.Config, opt.Version, opt.Begun = cfg, a.version, a.begun
	return opt, err
}

// consistent refuses to begin a cluster and join one, or to join in two ways.
func (f *startFlags) consistent() error {
	ways := 0
	for _, way := range []string{f.join, f.masterAddress, f.masterInfo} {
		if way != "" {
			ways++
		}
	}
	switch {
	case f.master && (f.masterAddress != "" || f.masterInfo != ""), f.temporary && ways > 0:
		return yr.E("start", yr.ParamInvalid, "--master starts a cluster, --master-address and --master-info join one; give only one of them. A further master of a cluster that runs is `yr start --master --join HOST:PORT`")
	case ways > 1:
		return yr.E("start", yr.ParamInvalid, "--join, --master-address and --master-info say the same thing; give only one of them")
	case f.masters != "" && !f.master:
		return yr.E("start", yr.ParamInvalid, "--masters names the masters for one of them; add --master here, or --join %s to join them", f.masters)
	case f.masters != "" && f.temporary:
		return yr.E("start", yr.ParamInvalid, "a temporary cluster has one node, so --temporary and --masters exclude each other")
	}
	return nil
}

// place puts what the options say of the node's place in a cluster where the
// configuration has it.
func (f *startFlags) place(given map[string]any) error {
	if f.insecure {
		config.Put(given, []string{"values", "insecure"}, true)
	}
	if f.edition != "" {
		config.Put(given, []string{"values", "edition"}, f.edition)
	}
	if f.acmeEmail != "" {
		config.Put(given, []string{"values", "acme", "email"}, f.acmeEmail)
	}
	token, err := f.token.read()
	if err != nil {
		return err
	}
	if token != "" {
		config.Put(given, []string{"values", "token"}, token)
	}
	if f.join != "" {
		config.Put(given, []string{"values", "join"}, f.join)
	}
	if f.masterInfo != "" {
		masters, err := session.ParseLine(f.masterInfo)
		if err != nil {
			return err
		}
		config.Put(given, []string{"values", "join"}, strings.Join(masters, ","))
	}
	if f.masters == "" {
		return nil
	}
	return config.PutMasters(given, f.masters)
}

// ownerAllowed checks that the owner of a temporary cluster is a process of this user.
func ownerAllowed(pid int) error {
	if pid == 0 {
		return nil
	}
	st, err := os.Stat(fmt.Sprintf("/proc/%d", pid))
	if err != nil {
		return yr.E("start", yr.ParamInvalid, "--owner-pid %d: there is no such process", pid)
	}
	if sys, ok := st.Sys().(*syscall.Stat_t); ok && int(sys.Uid) != os.Getuid() && pid != os.Getppid() {
		return yr.E("start", yr.Unauthorized, "--owner-pid %d belongs to user %d, not to you", pid, sys.Uid)
	}
	return nil
}
