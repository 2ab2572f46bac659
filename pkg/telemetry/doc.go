// Package telemetry is how the daemon is observed: its logs, its metrics and its traces.
package telemetry
