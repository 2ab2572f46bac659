package yr

// AccessKey is a name and a secret by which a client of the data system is admitted to a node.
type AccessKey struct{ Name, Secret string }

// The environment variables that fill in what a client was not given.
const (
	AccessKeyVariable = "DATASYSTEM_ACCESS_KEY"
	SecretKeyVariable = "DATASYSTEM_SECRET_KEY" //nolint:gosec // the variable's name
)
