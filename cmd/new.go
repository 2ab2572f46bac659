package cmd

import (
	"github.com/spf13/cobra"

	"yr/cli"
)

func (a *app) newProject() *cobra.Command {
	return &cobra.Command{
		Use:   "new cpp|java DIR",
		Short: "Write a C++ or Java project that runs",
		Long: `Writes a program with a function and an instance, and a build file that names
the SDK of this machine. DIR must be new or empty.`,
		Example: `  yr new cpp solver
  yr new java pricing`,
		ValidArgs: []string{"cpp", "java"},
		RunE: func(_ *cobra.Command, args []string) error {
			if len(args) != 2 {
				return usagef("name a language and a folder, such as: yr new cpp solver")
			}
			return cli.NewProject(args[0], args[1], a.version, a.out)
		},
	}
}
