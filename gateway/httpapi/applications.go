package httpapi

import "yr/workloads/appspec"

// ApplicationsPath begins all routes of applications.
const ApplicationsPath = "/yr/v1/applications"

// ApplicationEvent is a line of a streamed response. The last line has Outcome, ExitCode or Error. A line may have no output.
type ApplicationEvent struct {
	CommandOutput
	Command string           `json:"command,omitempty"` // the ID under which a one-off command takes input
	Outcome *appspec.Outcome `json:"outcome,omitempty"`
	Error   *Error           `json:"error,omitempty"`
}

// TriggersPath begins all routes of triggers.
const TriggersPath = "/yr/v1/triggers"
