package cmd

import (
	"errors"
	"math"
	"os"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"yr/cli"
	"yr/pkg/yr"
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

// envFlags adds --env and --env-file. Errors are reported after parsing, because pflag's message would quote the argument.
func envFlags(c *cobra.Command, into *cli.Variables, usage string) {
	pairs := c.Flags().StringArrayP("env", "e", nil, usage+", as `NAME=VALUE`, or NAME for its value here; may be repeated")
	c.Flags().StringArrayVar(&into.Files, "env-file", nil, "a `file` of NAME=VALUE lines, which is not uploaded; may be repeated")
	c.PreRunE = func(*cobra.Command, []string) error {
		for i, pair := range *pairs {
			if value, isName := os.LookupEnv(pair); isName {
				pair += "=" + value
			}
			if err := textPairs(&into.Values).Set(pair); err != nil {
				return usagef("--env number %d: %v, nor the name of a variable that is exported here", i+1, err)
			}
		}
		return nil
	}
}

// resourceFlags adds --cpu, --memory, --gpu and --resource. whose completes their help, as in "of an instance".
func resourceFlags(flags *pflag.FlagSet, cpu, memory *float64, resources *map[string]float64, whose string) {
	flags.Func("cpu", "`millicores` "+whose+" (default 300)", func(text string) (err error) {
		*cpu, err = parseAmount(text)
		return err
	})
	flags.Func("memory", "memory "+whose+", a `size` such as 2GiB or a number of MiB (default 128)", func(text string) (err error) {
		if *memory, err = parseAmount(text); err == nil {
			return nil
		}
		n, ok := yr.ParseMiB(text)
		if !ok {
			return errors.New("write a size such as 512MiB or 2GiB, or a number of MiB")
		}
		*memory = float64(n)
		return nil
	})
	flags.Func("gpu", "the `number` of GPUs "+whose+"; a fraction shares one", func(text string) error {
		n, err := parseAmount(text)
		if *resources == nil {
			*resources = map[string]float64{}
		}
		if n > 0 {
			(*resources)[yr.AnyGPU] = n
		}
		return err
	})
	flags.Var(numberPairs(resources), "resource", "another resource "+whose+"; may be repeated")
}

func parseAmount(text string) (float64, error) {
	n, err := strconv.ParseFloat(text, 64)
	if err != nil || n < 0 || math.IsNaN(n) || math.IsInf(n, 0) {
		return 0, errors.New("write a number, 0 or more")
	}
	return n, nil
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
