package functions

// Messages about functions use the names of the HTTP API. This file rewrites them for users who typed other names.

import (
	"regexp"
	"slices"
	"strings"

	"yr/pkg/yr"
)

// settingNames pairs the wording of a setting in messages with its key in pyproject.toml, which is also its flag.
var settingNames = [][2]string{
	{"minInstance", "min"},
	{"maxInstance", "max"},
	{"concurrentNum", "concurrency"},
	{"idleTime", "idle-time"},
	{"queueTimeout", "queue-timeout"},
	{"queueLength", "queue-length"},
	{"readyPath", "ready-path"},
	{"readyCommand", "ready-command"},
	{"readyEvent", "ready-event"},
	{"minUptime", "min-uptime"},
	{"noPort", "no-port"},
	{"enableAgentSession", "sessions"},
	{"the timeout of the initializer", "initializer-timeout"},
	{"the initializer's timeout", "initializer-timeout"},
	{"the timeout of pre_stop", "pre-stop-timeout"},
}

var fullName = regexp.MustCompile(`\b(?:sn:cn:yrk:[^:\s]+:function:)?0@([\w-]+)@([\w-]+)(?::\$?latest\b)?`)

// WithProjectNames rewrites a message with the keys of pyproject.toml, and with services as APPLICATION/NAME.
func WithProjectNames(message string) string { return rename(message, "") }

// WithFlagNames rewrites a message with the flags of `yr deploy`, and with functions as SERVICE/NAME.
func WithFlagNames(message string) string { return rename(message, "--") }

// WithNamesOf is WithProjectNames for a service of an application, and changes nothing otherwise. f may be nil.
func WithNamesOf(f *yr.Function, message string) string {
	if f == nil || f.Application == "" {
		return message
	}
	return WithProjectNames(message)
}

// APINames returns the terms of a message that the functions above replace.
func APINames(message string) []string {
	found := slices.Compact(fullName.FindAllString(message, -1))
	for _, names := range settingNames {
		if strings.Contains(message, names[0]) {
			found = append(found, names[0])
		}
	}
	return found
}

func rename(message, prefix string) string {
	for _, names := range settingNames {
		message = strings.ReplaceAll(message, names[0], prefix+names[1])
	}
	return fullName.ReplaceAllString(message, "$1/$2")
}
