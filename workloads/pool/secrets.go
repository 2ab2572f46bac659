package pool

import (
	"cmp"
	"context"
	"maps"

	core "yr/pkg/yr"
)

// SecretsVariable identifies the secrets of a worker. Workloads store only this variable, and Launch adds the values.
const SecretsVariable = "YR_SECRETS_ID" //nolint:gosec // the name of a variable

// addSecrets gives s new maps of variables, in which secrets replace the variables of the same names.
func (ws *Workers) addSecrets(ctx context.Context, s *Spec) error {
	for _, env := range []*map[string]string{&s.Env, &s.Options.EnvVars} {
		id := (*env)[SecretsVariable]
		if id == "" || ws.opt.Secrets == nil {
			continue
		}
		values, err := ws.opt.Secrets(ctx, cmp.Or(s.Tenant, core.DefaultTenant), id)
		if err != nil {
			return err
		}
		*env = maps.Clone(*env)
		maps.Copy(*env, values)
	}
	return nil
}
