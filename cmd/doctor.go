//go:build linux && !client

package cmd

import (
	"github.com/spf13/cobra"

	"yr/cli/doctor"
	"yr/pkg/config"
)

func (a *app) doctor() *cobra.Command {
	o := doctor.Options{Version: a.version, Config: func() (*config.Config, error) { return a.loadConfig(nil, nil) }}
	c := &cobra.Command{
		Use:   "doctor",
		Short: "Check this machine and its node, and say what to do about each finding",
		Long: `Check the kernel, Python and yr's files in it, limits, where the data is, the second
level of keys, who may call without a token, and settings without effect. If no
node runs, check what ` + "`yr start`" + ` would make. A container is started with each
runtime, and removed again. Nothing else is changed.

With --production, also check a running cluster against the list in
docs/production.md: masters, TLS, tokens, limits, backups, a trial restore into a
temporary directory, alerts and versions. Run it on each node.

The exit status is 1 if there is a problem; warnings leave it at 0.`,
		Args: noArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			o.PrefixChosen = c.Flags().Changed("log-dir-prefix")
			healthy, err := doctor.Run(c.Context(), o, a.out)
			if err == nil && !healthy {
				return exitError(exitFailed)
			}
			return err
		},
	}
	c.Flags().BoolVar(&o.Production, "production", false, "also check that the cluster is ready for production")
	return a.formatFlag(whereFlags(c, &o.Where))
}
