package cmd

import (
	"context"
	"fmt"
	"net/url"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"yr/cli"
	"yr/gateway/client"
	"yr/pkg/textfile"
	"yr/pkg/yr"
)

func (a *app) actors() *cobra.Command {
	c := &cobra.Command{
		Use:   "actors",
		Short: "Run, call and restore virtual actors",
		Example: `  yr actors run -- python main.py
  yr actors call Account/ada deposit '{"amount": 5}'
  yr actors history ada
  yr actors restore ada --at 10m`,
		Args: func(c *cobra.Command, args []string) error {
			if len(args) == 0 {
				return nil
			}
			return usagef("unknown command %q%s; `yr actors --help` lists the commands", args[0], didYouMean(c.SuggestionsFor(args[0])))
		},
		RunE:                       func(c *cobra.Command, _ []string) error { return c.Help() },
		SuggestionsMinimumDistance: 2,
	}
	c.AddCommand(
		a.actorsOperator(),
		actorsRun(), a.actorsList(), a.actorsCall(), a.actorsHistory(), a.actorsRestore(), a.actorsSchema(), a.actorsDeadLetters(),
		a.actorsImport(),
		a.deadLetterCommand("retry", "Have dead letters delivered again", "stored again", (*client.Client).RetryDeadLetters),
		a.deadLetterCommand("discard", "Remove dead letters", "discarded", (*client.Client).DiscardDeadLetters),
		a.actorsCommand("types", "List registered types and their hosts", 0, 0, func(ctx context.Context, at *client.Client, _ []string) error {
			return cli.ActorTypes(ctx, at, a.out)
		}),
		a.actorCommand("delete [SYSTEM/]NAME", "Remove an actor with its history, timers and stored messages", 1, 1, func(ctx context.Context, at *client.Client, id yr.Actor, _ []string) error {
			if err := at.DeleteActor(ctx, id); err != nil {
				return err
			}
			return a.out.Value(id, func() { a.out.Printf("actor %s is deleted\n", id) })
		}),
		a.actorsCommand("unregister SYSTEM", "Forget the types of a system and end its timers; states stay", 1, 1, func(ctx context.Context, at *client.Client, args []string) error {
			if err := at.UnregisterActors(ctx, args[0]); err != nil {
				return err
			}
			return a.out.Value(map[string]string{"system": args[0]}, func() { a.out.Printf("system %s is unregistered\n", args[0]) })
		}),
	)
	return c
}

// actorsCommand builds a subcommand of `yr actors` that takes between minArgs and maxArgs arguments.
func (a *app) actorsCommand(use, short string, minArgs, maxArgs int, do func(context.Context, *client.Client, []string) error) *cobra.Command {
	var t target
	return a.formatFlag(t.longFlags(&cobra.Command{
		Use: use, Short: short,
		RunE: func(c *cobra.Command, args []string) error {
			if len(args) < minArgs || len(args) > maxArgs {
				return usagef("write `yr actors %s`", use)
			}
			return a.ask(&t, func(at *client.Client) error { return do(c.Context(), at, args) })
		},
	}))
}

// actorCommand builds a subcommand whose first argument is an actor.
func (a *app) actorCommand(use, short string, minArgs, maxArgs int, do func(context.Context, *client.Client, yr.Actor, []string) error) *cobra.Command {
	return a.actorsCommand(use, short, minArgs, maxArgs, func(ctx context.Context, at *client.Client, args []string) error {
		id, err := cli.FindActor(ctx, at, args[0])
		if err != nil {
			return err
		}
		return do(ctx, at, id, args[1:])
	})
}

func (a *app) actorsList() *cobra.Command {
	var after string
	var limit int
	c := a.actorsCommand("list [SYSTEM]", "List actors, and where they are active", 0, 1, func(ctx context.Context, at *client.Client, args []string) error {
		return cli.ListActors(ctx, at, args, after, limit, a.out)
	})
	c.Flags().StringVar(&after, "after", "", "begin after this `name`")
	c.Flags().IntVar(&limit, "limit", 100, "at most so many of each system, up to 1000")
	return c
}

func (a *app) actorsCall() *cobra.Command {
	var parent, key string
	var async, stored bool
	var delay time.Duration
	c := a.actorCommand("call [SYSTEM/]NAME ACTION [JSON]", "Call an actor and show the result", 2, 3, func(ctx context.Context, at *client.Client, id yr.Actor, args []string) error {
		q := url.Values{"parent": {parent}, "async": {fmt.Sprint(async)}, "stored": {fmt.Sprint(stored)}, "key": {key}}
		if delay != 0 {
			q.Set("delay", fmt.Sprint(delay.Seconds()))
		}
		result, err := at.CallActor(ctx, id, args[0], []byte(strings.Join(args[1:], "")), q)
		if err != nil {
			return err
		}
		return cli.ActorResult(result, a.out)
	})
	c.Flags().StringVar(&parent, "parent", "", "spawn it from this `type` if it is not known")
	c.Flags().BoolVar(&async, "async", false, "return when the message is in the mailbox")
	c.Flags().BoolVar(&stored, "stored", false, "return when the message is stored; it is tried until it succeeds or is a dead letter")
	c.Flags().StringVar(&key, "key", "", "calls with this `text` change the actor at most once")
	c.Flags().DurationVar(&delay, "delay", 0, "store the message, and deliver it so much later")
	return c
}

// deadLetterFilter reads the optional SYSTEM or SYSTEM/NAME of the commands for dead letters.
func deadLetterFilter(args []string) (of yr.Actor) {
	of.System, of.Name, _ = strings.Cut(strings.Join(args, ""), "/")
	return of
}

func (a *app) actorsDeadLetters() *cobra.Command {
	var after string
	var limit int
	c := a.actorsCommand("dead-letters [SYSTEM[/NAME]]", "List stored messages that have used up their attempts", 0, 1, func(ctx context.Context, at *client.Client, args []string) error {
		return cli.DeadLetters(ctx, at, deadLetterFilter(args), after, limit, a.out)
	})
	c.Flags().StringVar(&after, "after", "", "begin at the `place` that the last page named")
	c.Flags().IntVar(&limit, "limit", 100, "at most so many")
	return c
}

func (a *app) deadLetterCommand(verb, short, done string, take func(*client.Client, context.Context, yr.Actor, string) (yr.DeadLetterCount, error)) *cobra.Command {
	var id string
	var all bool
	c := a.actorsCommand(verb+" [SYSTEM[/NAME]] (--id ID | --all)", short, 0, 1, func(ctx context.Context, at *client.Client, args []string) error {
		n, err := take(at, ctx, deadLetterFilter(args), id)
		if err != nil {
			return err
		}
		return a.out.Value(n, func() { a.out.Printf("dead letters %s: %d\n", done, n.Count) })
	})
	c.PreRunE = func(*cobra.Command, []string) error {
		if all == (id != "") {
			return usagef("yr actors %s wants either --id ID or --all; `yr actors dead-letters` lists them", verb)
		}
		return nil
	}
	c.Flags().StringVar(&id, "id", "", "the one with this `ID`")
	c.Flags().BoolVar(&all, "all", false, "all of the actor, of the system, or of the cluster")
	return c
}

func (a *app) actorsHistory() *cobra.Command {
	var before uint64
	var limit int
	c := a.actorCommand("history [SYSTEM/]NAME", "Show the revisions of an actor's state", 1, 1, func(ctx context.Context, at *client.Client, id yr.Actor, _ []string) error {
		return cli.ActorHistory(ctx, at, id, before, limit, a.out)
	})
	c.Flags().Uint64Var(&before, "before", 0, "begin before this `revision`")
	c.Flags().IntVar(&limit, "limit", 20, "at most so many")
	return c
}

func (a *app) actorsRestore() *cobra.Command {
	var revision uint64
	var text string
	var when time.Time
	c := a.actorCommand("restore [SYSTEM/]NAME (--revision N | --at TIME)", "Go back to an earlier state, as a new revision", 1, 1, func(ctx context.Context, at *client.Client, id yr.Actor, _ []string) error {
		r, err := at.RestoreActor(ctx, id, revision, when)
		if err != nil {
			return err
		}
		return a.out.Value(r, func() {
			a.out.Printf("actor %s has the state of revision %d, as revision %d\n", id, r.From, r.Revision)
		})
	})
	c.PreRunE = func(*cobra.Command, []string) (err error) {
		if (revision == 0) == (text == "") {
			return usagef("yr actors restore wants either --revision N or --at TIME; `yr actors history` shows both")
		}
		if text != "" {
			when, err = pastTime(text)
		}
		return err
	}
	c.Flags().Uint64Var(&revision, "revision", 0, "the `number` of the revision")
	c.Flags().StringVar(&text, "at", "", "the last revision by this `time`: 2030-01-31T12:00:00Z, local \"2030-01-31 12:00:00\", or 10m for so long ago")
	return c
}

func pastTime(text string) (time.Time, error) {
	if ago, err := time.ParseDuration(text); err == nil {
		return time.Now().Add(-ago.Abs()), nil
	}
	for _, layout := range []string{time.RFC3339, time.DateTime} {
		if at, err := time.ParseInLocation(layout, text, time.Local); err == nil {
			return at, nil
		}
	}
	return time.Time{}, usagef("--at %q is no time; write 2030-01-31T12:00:00Z, \"2030-01-31 12:00:00\" or 10m", text)
}

func (a *app) actorsImport() *cobra.Command {
	var o cli.ActorImport
	c := a.actorsCommand("import", "Copy the states of actors from Spawn's MariaDB or PostgreSQL", 0, 0, func(ctx context.Context, at *client.Client, _ []string) error {
		return o.Run(ctx, at, a.out)
	})
	c.Long = `Copy each actor's newest state from Spawn's table "snapshots". Stop Spawn first, so that it saves all states.
A repeated import keeps every state that has changed in yr since.

The command reads the variables of Spawn's proxy, with their defaults: SPAWN_STATESTORE_KEY, PROXY_DATABASE_TYPE
(mariadb or postgres), PROXY_DATABASE_HOST, PROXY_DATABASE_PORT, PROXY_DATABASE_NAME, PROXY_DATABASE_USERNAME,
PROXY_DATABASE_SECRET, PROXY_DATABASE_SSL and PROXY_DATABASE_SSL_VERIFY. The first two are required.`
	c.Flags().StringVar(&o.EnvFile, "env-file", "", "read variables from this `file`; they win over the environment")
	c.Flags().StringVar(&o.System, "system", "", "copy only the actors of the system with this `name`")
	c.Flags().BoolVar(&o.Overwrite, "overwrite", false, "replace states that actors had in yr before their first import; those stay in the history")
	return c
}

func (a *app) actorsSchema() *cobra.Command {
	return a.actorsCommand("schema FILE", "Make protobuf types known for JSON, from `protoc --include_imports -o FILE`", 1, 1, func(ctx context.Context, at *client.Client, args []string) error {
		set, err := textfile.ReadRaw(args[0], textfile.MaxBytes)
		if err != nil {
			return yr.Wrap("read the schema", yr.ParamInvalid, err)
		}
		known, err := at.AddActorSchema(ctx, set)
		if err != nil {
			return err
		}
		return a.out.Value(known, func() {
			for _, name := range known.Items {
				a.out.Printf("%s\n", name)
			}
		})
	})
}
