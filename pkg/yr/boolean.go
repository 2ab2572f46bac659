package yr

// Boolean environment variables. testdata/values/booleans.txt has the words, which all languages share.

import (
	"fmt"
	"os"
	"strings"
)

// IsOn reports whether the value of a variable means true. An empty or unknown value is neither on nor off.
func IsOn(value string) bool {
	switch strings.ToLower(strings.TrimSpace(value)) {
	case "1", "true", "t", "yes", "y", "on":
		return true
	}
	return false
}

// IsOff reports whether the value of a variable means false.
func IsOff(value string) bool {
	switch strings.ToLower(strings.TrimSpace(value)) {
	case "0", "false", "f", "no", "n", "off":
		return true
	}
	return false
}

// VariableIsOn reads a variable of this process that is off by default. It warns of an unknown value on standard error.
func VariableIsOn(name string) bool {
	value := strings.TrimSpace(os.Getenv(name))
	if value != "" && !IsOn(value) && !IsOff(value) {
		fmt.Fprintf(os.Stderr, "yr: %s is neither true nor false, and counts as false\n", name)
	}
	return IsOn(value)
}
