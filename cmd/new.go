package cmd

import (
	"github.com/spf13/cobra"

	"yr/cli"
)

func (a *app) newProject() *cobra.Command {
	return &cobra.Command{
		Use:   "new app|service|task|actor|cpp|java|go|go-sdk DIR",
		Short: "Write a small project that runs: in Python, C++, Java or Go",
		Long: `Writes a project into DIR, which must be new or empty, and prints how to run it.

  app      an application: a web service, a task, a schedule and an actor, with tests
  service  a Python function behind a URL
  task     a durable task in Python, with its test
  actor    an actor in Python, with stored state
  cpp      a C++ program with a function and an instance, and its CMake file
  java     the same in Java, with its Maven file
  go       the same in Go, with a copy of the SDK in the folder yrsdk
  go-sdk   only that copy, for the existing Go module in DIR; it replaces an earlier copy`,
		Example: `  yr new app shop
  yr new cpp solver`,
		ValidArgs: []string{"app", "service", "task", "actor", "cpp", "java", "go", "go-sdk"},
		RunE: func(_ *cobra.Command, args []string) error {
			if len(args) != 2 {
				return usagef("name a kind of project and a folder, such as: yr new task orders")
			}
			return cli.NewProject(args[0], args[1], a.version, a.out)
		},
	}
}
