package yr

// Variables that tie a worker to the files of its application. workloads/applications places the worker by them, and
// agent/launch provides the files.
const (
	AppDataVariable     = "YR_APP_DATA"
	UsesAppDataVariable = "YR_USES_APP_DATA"   // set if the code names AppDataVariable
	LastingVariable     = "YR_RELEASE_LASTING" // the lasting paths, separated by colons
	LastingNodeVariable = "YR_RELEASE_NODE"    // the node that has them
)
