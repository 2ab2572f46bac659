package pool

import (
	"cmp"
	"context"
	"maps"

	core "yr/pkg/yr"
)

// SecretsVariable identifies the secrets of a worker. Workloads store only this variable, and Launch adds the values.
const SecretsVariable = "YR_SECRETS_ID" //nolint:gosec // the name of a variable

// NewerSecretsVariable identifies secrets whose values replace those of SecretsVariable. They add no names.
const NewerSecretsVariable = "YR_NEWER_SECRETS_ID" //nolint:gosec // the name of a variable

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
		var newer map[string]string
		if id := (*env)[NewerSecretsVariable]; id != "" {
			if newer, err = ws.opt.Secrets(ctx, cmp.Or(s.Tenant, core.DefaultTenant), id); err != nil {
				return err
			}
		}
		*env = maps.Clone(*env)
		for name, value := range values {
			if replacement, ok := newer[name]; ok {
				value = replacement
			}
			(*env)[name] = value
		}
	}
	return nil
}
