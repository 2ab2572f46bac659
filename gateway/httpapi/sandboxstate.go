package httpapi

// The states of workloads/sandboxes that routes of other packages look at. Those packages are part of the API's client,
// and so must not import a workload that uses the Go SDK.
const (
	SandboxRunning = "running"
	SandboxStandby = "standby"
)
