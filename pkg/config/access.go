package config

import "yr/pkg/yr"

// accessKeys reads the key pairs with which data clients authenticate. system_secret_key without
// system_access_key is not a pair: it is only the secret that a cluster's workers share.
func (r *reader) accessKeys() (keys []yr.AccessKey) {
	for _, owner := range []string{"system", "tenant"} {
		key := yr.AccessKey{Name: r.text("ds_worker", "args", owner+"_access_key"), Secret: r.text("ds_worker", "args", owner+"_secret_key")}
		if key.Name != "" && key.Secret != "" {
			keys = append(keys, key)
		}
	}
	if skip, _ := r.c.truth("ds_worker", "args", "skip_authenticate"); skip {
		return nil
	}
	return keys
}
