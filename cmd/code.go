package cmd

import (
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"yr/cli"
)

// Flags that jobs and functions share.

func codeFlags(flags *pflag.FlagSet, code *cli.Code) {
	flags.StringArrayVar(&code.Exclude, "exclude", nil, "leave what matches this `pattern` of gitignore out of the upload, such as '*.csv' or /.env; may be repeated")
	flags.StringArrayVar(&code.Pip, "pip", nil, "a `requirement` to install; may be repeated")
	flags.StringArrayVarP(&code.Requirements, "requirements", "r", nil, "a `file` of requirements to install, or a pyproject.toml; may be repeated")
}

// pairsFlag collects NAME=VALUE from an option that is repeated. A value may have commas.
type pairsFlag[V any] struct {
	into  *map[string]V
	parse func(string) (V, error)
}

// envFlag adds --env. Errors are reported after parsing, because pflag's message would quote the argument.
func envFlag(c *cobra.Command, into *map[string]string, usage string) {
	pairs := c.Flags().StringArrayP("env", "e", nil, usage+", as `NAME=VALUE`; may be repeated")
	c.PreRunE = func(*cobra.Command, []string) error {
		for i, pair := range *pairs {
			if err := textPairs(into).Set(pair); err != nil {
				return usagef("--env number %d: %v", i+1, err)
			}
		}
		return nil
	}
}

func textPairs(into *map[string]string) pflag.Value {
	return pairsFlag[string]{into, func(text string) (string, error) { return text, nil }}
}

func numberPairs(into *map[string]float64) pflag.Value {
	return pairsFlag[float64]{into, func(text string) (float64, error) { return strconv.ParseFloat(text, 64) }}
}

func (p pairsFlag[V]) String() string { return "" }
func (p pairsFlag[V]) Type() string   { return "NAME=VALUE" }

func (p pairsFlag[V]) Set(pair string) error {
	name, text, ok := strings.Cut(pair, "=")
	if !ok || name == "" {
		return usagef("it is not NAME=VALUE")
	}
	value, err := p.parse(text)
	if err != nil {
		return usagef("%q is no number", text)
	}
	if *p.into == nil {
		*p.into = map[string]V{}
	}
	(*p.into)[name] = value
	return nil
}
