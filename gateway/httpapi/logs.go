package httpapi

// The logs of services, and the filters that nodes and clients both apply.

import (
	"time"

	"yr/pkg/yr"
)

// LogStream is one of the two files of a worker.
type LogStream string

// LogEntry is some lines that an instance of a service has printed together.
type LogEntry struct {
	ID      string    `json:"id,omitempty"` // set when it is read
	Time    time.Time `json:"time"`         // when its node has seen the lines
	Worker  string    `json:"worker"`
	Version string    `json:"version"`
	Release string    `json:"release,omitempty"` // the number of its application's release
	Stream  LogStream `json:"stream"`
	Text    string    `json:"text"`
	Skipped int       `json:"skipped,omitempty"` // bytes of the function's output before it that were not kept
}

// LogInstance is a service instance that has a log.
type LogInstance struct {
	Worker  string    `json:"worker"`
	URN     string    `json:"urn"`
	Printed time.Time `json:"printed"` // time of the last output
	Alive   bool      `json:"alive"`
}

// MatchURN returns a filter for the functions that name selects. Without a version it selects all versions, and with a trailing @ a
// whole service.
func MatchURN(name yr.URN) func(yr.URN) bool {
	return func(u yr.URN) bool {
		service, _ := u.Service()
		return u.Tenant == name.Tenant && (u.Name == name.Name || yr.ServiceName(service, "") == name.Name) && (name.Version == "" || u.Version == name.Version)
	}
}

// LastLines returns so many lines from the end, or all for a negative count.
func LastLines[T any](lines []T, count int) []T {
	if count < 0 {
		return lines
	}
	return lines[max(0, len(lines)-count):]
}
