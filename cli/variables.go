package cli

import (
	"maps"
	"os"
	"unicode/utf8"

	"yr/cli/envfile"
	"yr/pkg/yr"
)

// Variables are the environment variables that a command line names.
type Variables struct {
	Files  []string          // a later file overrides an earlier one
	Values map[string]string // override all files
}

// Read reads the files, and returns all variables.
func (v Variables) Read() (map[string]string, error) {
	all := map[string]string{}
	for _, file := range v.Files {
		values, err := envfile.Read(file, os.LookupEnv)
		if err != nil {
			return nil, err
		}
		maps.Copy(all, values)
	}
	maps.Copy(all, v.Values)
	for name, value := range all {
		if !utf8.ValidString(value) { // JSON would replace the invalid bytes
			return nil, yr.E("read variables", yr.ParamInvalid, "the value of %s is not UTF-8; encode it, for example in base64", name)
		}
	}
	return all, nil
}
