package cmd

import (
	"cmp"
	"os"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"yr/cli"
	"yr/gateway/client"
	"yr/pkg/tokens"
)

// tokenFlags are the two ways to give the cluster's token on the command line.
type tokenFlags struct{ token, file string }

func (t *tokenFlags) add(flags *pflag.FlagSet) {
	flags.StringVar(&t.token, "token", "", "the cluster's `token` or a tenant's; other users of the machine may see it here (default $YR_TOKEN)")
	flags.StringVar(&t.file, "token-file", "", "a `file` that holds the cluster's token")
}

// read returns the token, empty if neither way was used.
func (t *tokenFlags) read() (string, error) {
	switch {
	case t.token != "" && t.file != "":
		return "", usagef("--token and --token-file say the same thing; give only one of them")
	case t.file != "":
		return cli.ReadToken(t.file)
	}
	return t.token, nil
}

// whereFlags adds the options that say which session of this machine a command is about.
func whereFlags(c *cobra.Command, w *cli.Where) *cobra.Command {
	c.Flags().StringVar(&w.Prefix, "log-dir-prefix", defaultPrefix, "`directory` of the session, as given to yr start")
	c.Flags().StringVarP(&w.File, "file", "f", "", "a session.json `file`, instead of the newest session")
	return c
}

// target is the daemon that a command asks: of a session here, or any node.
type target struct {
	cli.Where
	token tokenFlags
	local bool // an option names a session of this machine, so the environment and the saved login do not apply
}

// targetFlags adds the options that choose it.
func targetFlags(c *cobra.Command, t *target) *cobra.Command {
	return t.remoteFlags(whereFlags(c, &t.Where))
}

// longFlags is targetFlags for commands where -f is taken.
func (t *target) longFlags(c *cobra.Command) *cobra.Command {
	c.Flags().StringVar(&t.Prefix, "log-dir-prefix", defaultPrefix, "`directory` of the session, as given to yr start")
	c.Flags().StringVar(&t.File, "file", "", "a session.json `file`, instead of the newest session")
	return t.remoteFlags(c)
}

func (t *target) remoteFlags(c *cobra.Command) *cobra.Command {
	c.Flags().StringVar(&t.Address, "address", "", "ask the node at `HOST:PORT`, with a token, instead of one here (default $YR_SERVER_ADDRESS, or the saved login)")
	t.token.add(c.Flags())
	checkArgs := c.Args // the first thing that runs after the flags are read
	c.Args = func(c *cobra.Command, args []string) error {
		t.local = namesSession(c)
		t.defaultTenant(c.Flags().Lookup("tenant"))
		if checkArgs == nil {
			return nil
		}
		return checkArgs(c, args)
	}
	return c
}

// defaultTenant makes a command mean the tenant of its token, unless --tenant names one.
func (t *target) defaultTenant(flag *pflag.Flag) {
	if flag == nil || flag.Changed {
		return
	}
	where, _ := t.withLogin() // resolve reports the error
	if tenant := tokens.TenantOf(cmp.Or(where.Token, os.Getenv("YR_TOKEN"))); tenant != "" {
		_ = flag.Value.Set(string(tenant))
	} else if where.AsWorker() {
		_ = flag.Value.Set(os.Getenv("YR_TENANT_ID"))
	}
}

func namesSession(c *cobra.Command) bool {
	return c.Flags().Changed("log-dir-prefix") || c.Flags().Changed("file")
}

// withLogin returns the address and the token from the options, the environment or the saved login.
func (t *target) withLogin() (where cli.Where, err error) {
	where = t.Where
	if where.Token, err = t.token.read(); err == nil && (where.Address != "" || !t.local) {
		err = where.UseLogin()
	}
	return where, err
}

// resolve finds out what an address needs: the token and the certificates.
func (a *app) resolve(t *target) (_ cli.Where, err error) {
	if t.Where, err = t.withLogin(); err == nil && t.Address != "" {
		t.Warnings = a.out
		t.Config, err = a.loadConfig(nil, nil)
	}
	return t.Where, err
}

// ask runs a command against the daemon that was chosen.
func (a *app) ask(t *target, command func(*client.Client) error) error {
	where, err := a.resolve(t)
	if err != nil {
		return err
	}
	c, err := where.Ask()
	if err != nil {
		return err
	}
	defer c.Close()
	return command(c)
}
