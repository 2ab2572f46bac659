package cmd

import "github.com/spf13/cobra"

func (a *app) token() *cobra.Command { return &cobra.Command{Use: "token"} }

func (a *app) audit() *cobra.Command { return &cobra.Command{Use: "audit"} }
