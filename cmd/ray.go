package cmd

import (
	"strings"

	"github.com/spf13/cobra"

	"yr/cli"
)

func (*app) ray() *cobra.Command {
	return &cobra.Command{
		Use:   "ray (PROGRAM | -m MODULE | -c CODE) [ARG...]",
		Short: "Run a Python program for Ray, with Ray's rules",
		Long: `Run a Python program for Ray, with Ray's rules. yr serves "import ray" in the
program, its child processes and its workers. The interpreter is YR_PYTHON, or
else the python3 of the virtual environment that has yr, or else that on PATH.
With --env it prints the lines that give a shell the ray command.`,
		Example: `  yr ray train.py --epochs 3
  yr ray -m pytest tests
  eval "$(yr ray --env)"`,
		DisableFlagParsing: true, // all options belong to Python or to the program
		RunE: func(c *cobra.Command, args []string) error {
			if len(args) == 0 {
				return usagef("name a program, as in `yr ray program.py`")
			}
			switch args[0] {
			case "-h", "--help":
				return c.Help()
			case "-m", "-c", "--env":
			default:
				if strings.HasPrefix(args[0], "-") {
					return usagef("yr ray has no option %s; put the program's own options after its name", args[0])
				}
			}
			return cli.RunRay(args)
		},
	}
}
