package cmd

import (
	"github.com/spf13/cobra"

	"yr/cli"
)

func (a *app) newProject() *cobra.Command {
	return &cobra.Command{
		Use:   "new app|service|task|actor|cpp|java DIR",
		Short: "Write a small project that runs: in Python, C++ or Java",
		Long: `Writes a project into DIR, which must be new or empty, and prints how to run it.

  app      an application: a web service, a task, a schedule and an actor, with tests
  service  a Python function behind a URL
  task     a durable task in Python, with its test
  actor    an actor in Python, with stored state
  cpp      a C++ program with a function and an instance, and its CMake file
  java     the same in Java, with its Maven file`,
		Example: `  yr new app shop
  yr new cpp solver`,
		ValidArgs: []string{"app", "service", "task", "actor", "cpp", "java"},
		RunE: func(_ *cobra.Command, args []string) error {
			if len(args) != 2 {
				return usagef("name a kind of project and a folder, such as: yr new task orders")
			}
			return cli.NewProject(args[0], args[1], a.version, a.out)
		},
	}
}
