//go:build linux && !client

package cmd

import (
	"io"
	"os"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"yr/cli"
	"yr/pkg/yr"
	"yr/sdk/go/datasystem"
)

// keyCommands look at keys and change them: `yr ds keys`, get, set, del, stat, accept-loss.
func (a *app) keyCommands() []*cobra.Command {
	return []*cobra.Command{a.keysList(), a.keysGet(), a.keysSet(), a.keysDelete(), a.keysStat(), a.keysAcceptLoss()}
}

// keyTarget is whose keys a command is about, and which daemon it asks.
type keyTarget struct {
	cli.Where
	tenant string
}

func (a *app) keyFlags(c *cobra.Command, t *keyTarget) *cobra.Command {
	whereFlags(c, &t.Where)
	c.Flags().StringVar(&t.Address, "address", "", "ask the daemon of this machine that answers at `HOST:PORT`")
	c.Flags().StringVar(&t.tenant, "tenant", "", "whose keys are meant")
	accessFlags(c.Flags(), "", "")
	return a.formatFlag(c)
}

// accessFlags put the data system's access keys into the environment. Clients find them there,
// also those of child processes, whose command lines every user can read.
func accessFlags(f *pflag.FlagSet, shortAccess, shortSecret string) {
	f.FuncP("access-key", shortAccess, "access `key`, for a node that has some (default $"+yr.AccessKeyVariable+")",
		func(key string) error { return os.Setenv(yr.AccessKeyVariable, key) })
	f.FuncP("secret-key", shortSecret, "its secret `key` (default $"+yr.SecretKeyVariable+", which ps does not show)",
		func(key string) error { return os.Setenv(yr.SecretKeyVariable, key) })
}

func (a *app) useKeys(c *cobra.Command, t *keyTarget, f func(*datasystem.Client) error) error {
	if err := a.checkFormat(); err != nil {
		return err
	}
	if t.Address == "" && !namesSession(c) {
		if err := t.UseLogin(); err != nil {
			return err
		}
	}
	client, err := t.Keys(c.Context(), t.tenant)
	if err != nil {
		return err
	}
	defer func() { _ = client.Close() }()
	return f(client)
}

func (a *app) keysList() *cobra.Command {
	var t keyTarget
	var limit int
	c := &cobra.Command{
		Use: "keys [PREFIX]", Short: "List keys", Args: usageArgs(cobra.MaximumNArgs(1)),
		RunE: func(c *cobra.Command, args []string) error {
			prefix := ""
			if len(args) > 0 {
				prefix = args[0]
			}
			return a.useKeys(c, &t, func(at *datasystem.Client) error { return cli.ListKeys(c.Context(), at, prefix, limit, a.out) })
		},
	}
	c.Flags().IntVar(&limit, "limit", 1000, "at most `N` of them, 0 for all")
	return a.keyFlags(c, &t)
}

func (a *app) keysGet() *cobra.Command {
	var t keyTarget
	var wait time.Duration
	c := &cobra.Command{
		Use: "get KEY", Short: "Write the value of a key to standard output", Args: oneArg("a key"),
		RunE: func(c *cobra.Command, args []string) error {
			return a.useKeys(c, &t, func(at *datasystem.Client) error {
				return a.out.Relay(func(to io.Writer) error { return cli.GetKey(c.Context(), at, args[0], wait, to) })
			})
		},
	}
	durationVar(c.Flags(), &wait, "wait", 0, "wait for the key that `long` if it does not exist")
	return a.keyFlags(c, &t)
}

func (a *app) keysSet() *cobra.Command {
	var t keyTarget
	var file, mode string
	var ttl time.Duration
	var absent, secondHolder bool
	c := &cobra.Command{
		Use:   "set KEY [VALUE]",
		Short: "Bind a key to a value, a file, or what comes in",
		Example: `  yr ds set greeting hello --ttl 1h
  yr ds set model --from weights.bin
  tar c . | yr ds set sources`,
		Args: usageArgs(cobra.RangeArgs(1, 2)),
		RunE: func(c *cobra.Command, args []string) error {
			var text *string
			if len(args) == 2 {
				text = &args[1]
				if c.Flags().Changed("from") {
					return usagef("give a value or --from, not both")
				}
			}
			m, err := yr.ParseWriteMode(mode)
			if err != nil {
				return err
			}
			options := []datasystem.SetOption{datasystem.Mode(m), datasystem.TTL(ttl)}
			if secondHolder {
				options = append(options, datasystem.SecondHolder())
			}
			if absent {
				options = append(options, datasystem.IfAbsent())
			}
			return a.useKeys(c, &t, func(at *datasystem.Client) error {
				return cli.SetKey(c.Context(), at, args[0], text, file, a.out, options...)
			})
		},
	}
	c.Flags().StringVar(&file, "from", "-", "take the value from a `file`; - is standard input")
	c.Flags().BoolVar(&secondHolder, "second-holder", false, "store a value above 4 KiB on a second node too")
	durationVar(c.Flags(), &ttl, "ttl", 0, "end the key after that `time`")
	c.Flags().StringVar(&mode, "mode", yr.MemoryOnly.String(),
		"write `mode`: CACHE, REPLICATED, DURABLE, or openYuanrong's NONE, WRITE_THROUGH, WRITE_BACK, NONE_EVICT, WRITE_BACK_EVICT")
	c.Flags().BoolVar(&absent, "if-absent", false, "fail if the key exists")
	return a.keyFlags(c, &t)
}

func (a *app) keysDelete() *cobra.Command {
	var t keyTarget
	var prefix string
	c := &cobra.Command{
		Use: "del KEY...", Short: "Delete keys", Aliases: []string{"delete"},
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) == 0 && prefix == "" {
				return usagef("say which keys, or --prefix")
			}
			return nil
		},
		RunE: func(c *cobra.Command, args []string) error {
			return a.useKeys(c, &t, func(at *datasystem.Client) error { return cli.DeleteKeys(c.Context(), at, args, prefix, a.out) })
		},
	}
	c.Flags().StringVar(&prefix, "prefix", "", "and all that begin with this `text`")
	return a.keyFlags(c, &t)
}

func (a *app) keysStat() *cobra.Command {
	var t keyTarget
	c := &cobra.Command{
		Use: "stat KEY...", Short: "Show what is known of keys: size, mode, end, and where they are", Args: usageArgs(cobra.MinimumNArgs(1)),
		RunE: func(c *cobra.Command, args []string) error {
			return a.useKeys(c, &t, func(at *datasystem.Client) error { return cli.StatKeys(c.Context(), at, args, a.out) })
		},
	}
	return a.keyFlags(c, &t)
}

func (a *app) keysAcceptLoss() *cobra.Command {
	var t keyTarget
	c := &cobra.Command{
		Use: "accept-loss", Short: "Let a tenant's lost replicated keys count as missing", Args: usageArgs(cobra.NoArgs),
		Long: `After replicated keys were lost with their nodes, calls about them fail with KEY_LOST.
This command ends that for all of one tenant's losses until now. Lost counters then begin at 0.`,
		RunE: func(c *cobra.Command, _ []string) error {
			return a.useKeys(c, &t, func(at *datasystem.Client) error { return cli.AcceptLoss(c.Context(), at, a.out) })
		},
	}
	return a.keyFlags(c, &t)
}
