package cmd

import (
	"encoding/json"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"yr/cli"
	"yr/gateway/client"
	"yr/gateway/httpapi"
	"yr/pkg/config"
)

func (a *app) configCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "config",
		Short: "Show configuration, and change the settings that the cluster stores",
		Args:  noArgs,
		RunE:  func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	c.AddCommand(a.configDump(), a.configTemplate(), a.configShow(), a.configSet(), a.configReset())
	return c
}

func (a *app) configShow() *cobra.Command {
	var t target
	return a.formatFlag(targetFlags(&cobra.Command{
		Use:   "show",
		Short: "List the settings that the cluster stores",
		Args:  noArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			return a.ask(&t, func(at *client.Client) error { return cli.ShowSettings(c.Context(), at, a.out) })
		},
	}, &t))
}

func (a *app) configSet() *cobra.Command {
	return a.changeSettings(&cobra.Command{
		Use:   "set KEY=VALUE...",
		Short: "Change settings that the cluster stores",
		Long: `Change settings that the cluster stores. Each KEY=VALUE is TOML, as for -s. From
then on, the group of that key takes precedence over the configuration of every node.`,
		Example: `  yr config set 'values.backup.dir="/backup"' values.backup.keep=48
  yr config set 'values.backup.dir=""'     take no more backups`,
	}, func(args []string) (httpapi.SettingsChange, error) {
		tree, err := config.ParseSet(args)
		return httpapi.SettingsChange{Set: config.Flatten(tree)}, err
	})
}

func (a *app) configReset() *cobra.Command {
	return a.changeSettings(&cobra.Command{
		Use:     "reset GROUP...",
		Short:   "Delete groups of stored settings, so that each node's own configuration applies",
		Example: `  yr config reset backups`,
	}, func(args []string) (httpapi.SettingsChange, error) { return httpapi.SettingsChange{Reset: args}, nil })
}

func (a *app) changeSettings(c *cobra.Command, parse func([]string) (httpapi.SettingsChange, error)) *cobra.Command {
	var t target
	c.RunE = func(c *cobra.Command, args []string) error {
		if len(args) == 0 {
			return usagef("say what to change: yr config %s", c.Use)
		}
		change, err := parse(args)
		if err != nil {
			return usageError{err}
		}
		return a.ask(&t, func(at *client.Client) error { return cli.ChangeSettings(c.Context(), at, change, a.out) })
	}
	return a.formatFlag(targetFlags(c, &t))
}

func (a *app) configDump() *cobra.Command {
	var set []string
	c := &cobra.Command{
		Use:     "dump [-s KEY=VALUE]...",
		Short:   "Print the merged configuration as TOML",
		Example: `  yr config dump -s 'values.cpu_num=4000' > config.toml; yr -c config.toml start --master`,
		Args:    noArgs,
		RunE: func(*cobra.Command, []string) error {
			cfg, err := a.loadConfig(set, nil)
			if err != nil {
				return err
			}
			if a.out.JSON {
				return json.NewEncoder(a.out.Out).Encode(cfg.Tree())
			}
			text, err := cfg.TOML()
			if err != nil {
				return err
			}
			_, err = a.out.Out.Write(text)
			return err
		},
	}
	c.Flags().StringArrayVarP(&set, "set", "s", nil, "set a configuration `KEY=VALUE` (TOML); may be repeated")
	return a.formatFlag(c)
}

func (a *app) configTemplate() *cobra.Command {
	return &cobra.Command{
		Use:   "template",
		Short: "Print the built-in configuration, with comments",
		Args:  noArgs,
		RunE: func(*cobra.Command, []string) error {
			_, err := fmt.Fprint(a.out.Out, config.Defaults)
			return err
		},
	}
}

// loadConfig merges the configuration of this machine and this command line.
func (a *app) loadConfig(set []string, given map[string]any) (*config.Config, error) {
	if a.config != "" {
		if _, err := os.Stat(a.config); err != nil {
			return nil, usagef("-c %s: %v", a.config, err)
		}
	}
	return config.Load(config.Sources{Host: config.Detect(), File: a.config, Set: set, Flags: given})
}
