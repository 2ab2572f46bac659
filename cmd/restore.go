//go:build linux && !client

package cmd

import (
	"cmp"
	"os"

	"github.com/spf13/cobra"

	"yr/cli"
	"yr/gateway/client"
	"yr/pkg/yr"
)

func (a *app) verifyBackup() *cobra.Command {
	var token tokenFlags
	verify := a.formatFlag(&cobra.Command{
		Use:   "verify FILE",
		Short: "Check that a backup is complete and undamaged",
		Long: `Check that a backup is complete and undamaged, and show when it was taken, and which
version and token it needs. With a token, check that too. It needs no cluster, and
writes nothing. "-" is standard input.
It fails for a backup that lacks lasting files, although yr restore accepts that.`,
		Example: `  yr backup verify /backup/yr-2026-11-21`,
		Args:    oneArg("the file that yr backup wrote"),
		RunE: func(c *cobra.Command, args []string) error {
			given, err := token.read()
			if err != nil {
				return err
			}
			return cli.VerifyBackup(c.Context(), args[0], given, a.out)
		},
	})
	verify.Flags().StringVar(&token.file, "token-file", "", "a `file` with the token that is expected to open the backup")
	verify.Flags().String("log-dir-prefix", "", "") // scripts give it to every command
	_ = verify.Flags().MarkHidden("log-dir-prefix")
	return verify
}

func (a *app) restore() *cobra.Command {
	var skipLasting bool
	restore := a.onDataDir(&cobra.Command{
		Use:   "restore FILE",
		Short: "Put a backup into an empty data directory, for the next start",
		Long: `Verify a backup and unpack it into an empty data directory. The next
` + "`yr start --master`" + ` on it begins a new cluster with the state of the backup, which
never contacts the original. Other nodes and masters join it then. That start needs
the token that the cluster had when the backup was made. It unpacks the lasting
folders, and their applications run on this node from then on.`,
		Example: `  yr restore /backup/yr-2026-11-21
  yr start --master --token-file token`,
		Args: oneArg("the file that yr backup wrote"),
	}, func(c *cobra.Command, place cli.DataDirOptions) error {
		return cli.Restore(c.Context(), c.Flags().Arg(0), place, skipLasting, a.out)
	})
	restore.Flags().BoolVar(&skipLasting, "skip-lasting", false,
		"restore no lasting folders, and leave their applications on their former nodes")
	return restore
}

func (a *app) appsRestore() *cobra.Command {
	var t target
	var from, to, into, tenant string
	c := &cobra.Command{
		Use:   "restore APP --from FILE",
		Short: "Restore the lasting folders of one application from a backup",
		Long: `Restore the lasting folders of one application from a backup, and nothing else. Its
workers stop for a moment, and its present working directory is set aside. The cluster
opens its own backups also after a rotation. Only an administrator may do this.

With --into, the files go to a new folder instead. That needs no cluster, but the token
that the cluster had when the backup was taken.`,
		Example: `  yr apps restore shop --from /backup/yr.tar
  yr apps restore shop --from /backup/yr.tar --to node2
  yr apps restore shop --from /backup/yr.tar --into shop-files --token-file token`,
		Args: oneArg("the application"),
		RunE: func(c *cobra.Command, args []string) error {
			id, err := cli.ApplicationID(args[0], yr.Tenant(tenant))
			switch {
			case err != nil:
				return usageError{err}
			case from == "":
				return usagef("name the backup with --from")
			case into == "":
				return a.ask(&t, func(at *client.Client) error {
					return cli.Application{ID: id, Client: at, Out: a.out}.Restore(c.Context(), from, yr.Node(to))
				})
			case to != "":
				return usagef("--to names a node of the cluster, and --into a folder; give only one of them")
			}
			token, err := t.token.read()
			if err != nil {
				return err
			}
			if token = cmp.Or(token, os.Getenv("YR_TOKEN")); token == "" {
				return usagef("--into needs the backup's token; give it with --token-file")
			}
			return cli.RestoreIntoFolder(c.Context(), from, id, into, token, a.out)
		},
	}
	c.Flags().StringVar(&from, "from", "", "the `file` that yr backup wrote")
	c.Flags().StringVar(&to, "to", "", "the `node` that gets the files and the application (default: its present one)")
	c.Flags().StringVar(&into, "into", "", "write the files to this new `folder`, and change no cluster")
	c.Flags().StringVar(&tenant, "tenant", "", "the `tenant` whose application it is")
	return a.formatFlag(t.longFlags(c))
}

func (a *app) recover() *cobra.Command {
	return a.onDataDir(&cobra.Command{
		Use:   "recover",
		Short: "Recover the cluster from this master alone",
		Long: `Make this stopped master the only master of a new cluster, with all the data that it
has. Use it when a majority of the masters is lost for good, or when all masters have
new addresses. Writes that had not reached this master are missing. Then restart the
other nodes, also the masters, with --join and this node's address.

Do not use it while the other masters may come back: the cluster goes on by itself
when a majority runs again.`,
		Example: `  yr stop
  yr recover
  yr start --master`,
		Args: noArgs,
	}, func(_ *cobra.Command, place cli.DataDirOptions) error { return cli.Recover(place, a.out) })
}

func (a *app) resetNode() *cobra.Command {
	return a.onDataDir(&cobra.Command{
		Use:   "reset-node",
		Short: "Make this stopped node a new node",
		Long: `Make this stopped node a new node, which belongs to no cluster: after its machine was
cloned, or before a removed master joins again. Its name, its durable streams and a
master's data move to a folder old-TIME in the data directory. The token and the files
of services stay.`,
		Example: `  yr reset-node
  yr start --join 10.0.0.1`,
		Args: noArgs,
	}, func(_ *cobra.Command, place cli.DataDirOptions) error { return cli.ResetNode(place, a.out) })
}

// onDataDir gives a command the options of `yr start` that choose the data directory.
func (a *app) onDataDir(c *cobra.Command, run func(*cobra.Command, cli.DataDirOptions) error) *cobra.Command {
	var place cli.DataDirOptions
	var set []string
	c.Flags().StringVar(&place.Prefix, "log-dir-prefix", "", "`directory` of sessions, logs and data, as it is given to yr start")
	c.Flags().StringVar(&place.StateDir, "state-dir", "", "`directory` of the data, as it is given to yr start")
	c.Flags().StringArrayVarP(&set, "set", "s", nil, "set a configuration `KEY=VALUE` (TOML), as it is given to yr start")
	c.RunE = func(c *cobra.Command, _ []string) (err error) {
		if place.Config, err = a.loadConfig(set, nil); err != nil {
			return err
		}
		return run(c, place)
	}
	return c
}
