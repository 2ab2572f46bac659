package yr

// AccessKey is the name and secret with which a client of the data system authenticates to a node.
type AccessKey struct{ Name, Secret string }

// The environment variables that supply a client's default credentials.
const (
	AccessKeyVariable = "DATASYSTEM_ACCESS_KEY"
	SecretKeyVariable = "DATASYSTEM_SECRET_KEY" //nolint:gosec // the variable's name
)
