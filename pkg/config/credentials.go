package config

// This file decides which environment variables hold a credential of the node. Workers must not inherit those, because
// programs print their environment to logs and error pages.

import (
	"os"
	"slices"
	"strings"

	"yr/pkg/certs"
	"yr/pkg/yr"
)

// credentialVariables hold a credential whatever their value is, also when a flag has overridden them.
var credentialVariables = []string{
	"YR_TOKEN", "YR_JWT_TOKEN", "YR_POOL_CREDENTIAL", "RAY_AUTH_TOKEN", "SPAWN_STATESTORE_KEY",
	"DATASYSTEM_SYSTEM_SECRET_KEY", "DATASYSTEM_SYSTEM_DATA_KEY", "DATASYSTEM_TENANT_SECRET_KEY",
	"DATASYSTEM_OBS_SECRET_KEY", "DATASYSTEM_ETCD_PASSWORD", "DATASYSTEM_SC_ENCRYPT_SECRET_KEY",
	"DATASYSTEM_YUANRONG_IAM_PASSPHRASE",
}

// clientVariables are read by the clients that programs use. The released manuals promise that workers inherit them.
var clientVariables = []string{awsSecretVariable, yr.SecretKeyVariable}

const (
	awsSecretVariable = "AWS_SECRET_ACCESS_KEY" //nolint:gosec // the variable's name
	// minUniqueSecret is the length from which a secret does not occur by chance. The token "dev" may be a part of PATH.
	minUniqueSecret = 16
)

// HoldsCredential reports whether a variable holds a credential of this node. It also finds secrets under other names,
// as in the command lines that sudo and the packaged unit put into variables.
func (s *Settings) HoldsCredential(name, value string) bool {
	has := func(secret string) bool {
		if len(secret) >= minUniqueSecret {
			return strings.Contains(value, secret)
		}
		words := strings.FieldsFunc(value, func(c rune) bool { return strings.ContainsRune(" \t\n=\"'", c) })
		return IsSecret(name+"="+value) && slices.Contains(words, secret)
	}
	if slices.Contains(credentialVariables, name) || has(s.Token) || has(strings.TrimPrefix(s.Token, certs.TokenPrefix)) {
		return true
	}
	if slices.Contains(clientVariables, name) {
		return false
	}
	return slices.ContainsFunc(s.buckets(), func(b Bucket) bool { return has(b.SecretKey) }) ||
		slices.ContainsFunc(s.AccessKeys, func(key yr.AccessKey) bool { return has(key.Secret) })
}

func (s *Settings) buckets() []Bucket {
	return []Bucket{s.SecondLevel.Bucket, s.Backups.Bucket, s.CodeStore}
}

// warnOfSharedCredentials warns if the node itself uses a credential that workers inherit.
func (r *reader) warnOfSharedCredentials(s *Settings) {
	if r.c.dscli { // it starts no workers
		return
	}
	inherited := func(name string) bool { return os.Getenv(name) != "" && s.WorkerEnv[name] == "" }
	usesVariable := func(b Bucket) bool {
		hasOwnKeys := (b.AccessKey != "" || b.UseRole) && b.SecretKey != os.Getenv(awsSecretVariable)
		return b.Endpoint != "" && !hasOwnKeys
	}
	if inherited(awsSecretVariable) && slices.ContainsFunc(s.buckets(), usesVariable) {
		r.warn("the workers of all tenants inherit %s, which opens this node's bucket; "+
			"give the node keys of its own with obs_access_key and obs_secret_key", awsSecretVariable)
	}
	exportsSpans := s.Tracing.GRPC.Enable || s.Tracing.HTTP.Enable
	for _, name := range []string{"OTEL_EXPORTER_OTLP_HEADERS", "OTEL_EXPORTER_OTLP_TRACES_HEADERS"} {
		if exportsSpans && inherited(name) {
			r.warn("the workers of all tenants inherit %s; if it has a secret, set function_agent.env.%[1]s to another value", name)
		}
	}
}
