package cmd

import (
	"encoding/json"
	"os"

	"github.com/spf13/cobra"

	"yr/pkg/code"
	"yr/pkg/packages"
)

// packCommand lets the Python SDK pack a folder by the same rules as `yr job submit`.
func packCommand() *cobra.Command {
	var exclude []string
	var native bool
	c := &cobra.Command{
		Use:    "pack FOLDER",
		Hidden: true,
		Short:  "Write the zip of a folder to standard output (started by the Python SDK)",
		RunE: func(c *cobra.Command, args []string) error {
			if native {
				return packNative(args)
			}
			if err := oneArg("a folder")(c, args); err != nil {
				return err
			}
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
	c.Flags().BoolVar(&native, "native", false, "pack the jars, classes and libraries of several code paths")
	return c
}

// packNative writes a line of JSON and a zip for each part of the Java and C++ code.
func packNative(paths []string) error {
	sources, err := code.Find(paths)
	if err != nil {
		return err
	}
	for _, source := range sources {
		if source.Language == code.Python {
			continue
		}
		zip, err := source.Pack()
		if err != nil {
			return err
		}
		header := struct {
			code.Part
			Size int `json:"size"`
		}{source.Part, len(zip)}
		if err := json.NewEncoder(os.Stdout).Encode(header); err != nil {
			return err
		}
		if _, err := os.Stdout.Write(zip); err != nil {
			return err
		}
	}
	return nil
}
