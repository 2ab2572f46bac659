package cmd

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"yr/gateway/client"
	"yr/gateway/httpapi"
)

func (a *app) move() *cobra.Command {
	var to string
	var maxPause time.Duration
	c := a.queryCommand(&cobra.Command{
		Use:   "move INSTANCE",
		Short: "Move an instance to another node, with its state",
		Long: `The instance must have recover_retry_times, and must be able to save its state.
Its calls wait during the move, and keep their order. If no node has room or the
state cannot be saved, the instance continues where it is.`,
		Example: "  yr move counter --to worker-2",
		Args:    oneArg("the ID or name of an instance"),
	}, func(ctx context.Context, at *client.Client, args []string) error {
		moved, err := at.MoveInstance(ctx, args[0], to, maxPause)
		if err != nil {
			return err
		}
		return a.out.Value(moved, func() { a.out.Printf("instance %s runs on node %s\n", moved.Instance, moved.To) })
	})
	c.Flags().StringVar(&to, "to", "", "the `node` to move it to; default: any other node with room")
	durationVar(c.Flags(), &maxPause, "timeout", httpapi.DefaultMovePause, "how long to wait for its running calls")
	return c
}
