//go:build linux && !client

package cmd

import (
	"encoding/json"
	"log/slog"
	"os"

	"github.com/spf13/cobra"

	"yr/cli/operator"
	"yr/pkg/textfile"
	"yr/pkg/yr"
)

func (a *app) actorsOperator() *cobra.Command {
	var t target
	return t.longFlags(&cobra.Command{
		Use:   "operator TEMPLATES",
		Short: "Run Spawn's Kubernetes resources on this cluster; the Helm chart starts it",
		Long: `Run the ActorSystems, ActorHosts and Activators of this pod's namespace, and write their status.
The Helm chart starts this command if spawnOperator.enabled is true. TEMPLATES is the chart's file of pod templates.`,
		RunE: func(c *cobra.Command, args []string) error {
			if len(args) != 1 {
				return usagef("write `yr actors operator TEMPLATES`, or set spawnOperator.enabled=true in the Helm chart")
			}
			o := operator.Operator{Log: slog.New(slog.NewJSONHandler(os.Stdout, nil))}
			text, err := textfile.ReadRaw(args[0], textfile.MaxBytes)
			if err == nil {
				err = json.Unmarshal(text, &o.Templates)
			}
			if err != nil {
				return yr.Wrap("read the pod templates", yr.ParamInvalid, err)
			}
			if o.Templates.Host == nil || o.Templates.Call == nil {
				return usagef("%q is not the Helm chart's file of pod templates", args[0])
			}
			where, err := a.resolve(&t)
			if err != nil {
				return err
			}
			o.Connect = where.Ask
			return o.Run(c.Context())
		},
	})
}
