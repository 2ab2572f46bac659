package cmd

import (
	"os"

	"github.com/spf13/cobra"

	"yr/pkg/packages"
)

// packCommand lets the Python SDK pack a folder by the same rules as `yr job submit`.
func packCommand() *cobra.Command {
	var exclude []string
	c := &cobra.Command{
		Use:    "pack FOLDER",
		Hidden: true,
		Short:  "Write the zip of a folder to standard output (started by the Python SDK)",
		Args:   oneArg("a folder"),
		RunE: func(_ *cobra.Command, args []string) error {
			packed, err := packages.Pack(args[0], exclude...)
			if err != nil {
				return err
			}
			_, _ = os.Stderr.WriteString(packed.Warning(packages.MostNamed))
			_, err = os.Stdout.Write(packed.Zip)
			return err
		},
	}
	c.Flags().StringArrayVar(&exclude, "exclude", nil, "leave out what matches this `pattern` of gitignore; may be repeated")
	return c
}
