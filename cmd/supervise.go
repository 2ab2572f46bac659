//go:build linux && !client

package cmd

import (
	"context"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"yr/cli"
	"yr/pkg/supervise"
)

// superviseCommand is the parent of the daemon.
func superviseCommand() *cobra.Command {
	var keep []string
	var handover time.Duration
	c := &cobra.Command{
		Use:    "supervise [--keep NAME=FD]... -- ARGV...",
		Hidden: true,
		Short:  "Keep a child of this binary alive and hold its descriptors (started by start)",
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) == 0 {
				return usagef("supervise wants the arguments of the child after --")
			}
			return nil
		},
		RunE: func(_ *cobra.Command, args []string) error {
			kept := map[string]*os.File{}
			for _, k := range keep {
				name, number, _ := strings.Cut(k, "=")
				fd, err := strconv.Atoi(number)
				if err != nil || name == "" {
					return usagef("--keep %s is not NAME=FD", k)
				}
				kept[name] = os.NewFile(uintptr(fd), name)
			}
			p := &supervise.Parent{Argv: args, Env: os.Environ(), Kept: kept, Grace: supervise.DefaultGrace + handover, Log: cli.LogParent}
			return exitStatus(p.Run(context.Background()), nil)
		},
	}
	c.Flags().StringArrayVar(&keep, "keep", nil, "a descriptor that the child gets, `NAME=FD`")
	c.Flags().DurationVar(&handover, "handover", 0, "further `time` that the child may take to stop")
	return c
}
