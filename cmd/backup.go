package cmd

import (
	"github.com/spf13/cobra"

	"yr/cli"
	"yr/gateway/client"
)

func (a *app) backup() *cobra.Command {
	var t target
	var local bool
	c := targetFlags(&cobra.Command{
		Use:   "backup FILE|FOLDER/",
		Short: "Write the durable state of the cluster to a file",
		Long: `Write the durable state of the cluster to a file: names, records, configuration
and lasting folders; not what is in memory. The cluster goes on meanwhile. "-" is
standard output. A file is complete by itself. The backups in a folder share the
lasting files that have not changed, so copy such a folder as a whole.
A restore needs the cluster's present token, which is not in the file.

If a lasting file cannot be copied, the backup is incomplete, and the command fails.
The rest is still written: to FILE.incomplete, or as usual to a folder or to "-".`,
		Example: `  yr backup /backup/yr-$(date +%F)
  yr backup /backup/
  yr backup verify /backup/yr-2026-11-21`,
		Args: oneArg("the file to write"),
		RunE: func(c *cobra.Command, args []string) error {
			return a.ask(&t, func(at *client.Client) error { return cli.Backup(c.Context(), at, args[0], local, a.out) })
		},
	}, &t)
	c.Flags().BoolVar(&local, "local", false, "save what this master has, without a majority; the last writes may be missing")
	c.AddCommand(a.verifyBackup())
	return c
}
