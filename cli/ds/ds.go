// Package ds is dscli, the command line of the data system: it starts, stops and
// questions workers that keep keys and streams and run nobody's functions, on this
// machine or, over ssh, on others.
//
// Its options, files and messages are those of openYuanrong's dscli, so that scripts
// written for it go on working. A worker is a node of yr like any other; Serve is
// the way from its flags to that.
package ds

import (
	"fmt"
	"io"
	"runtime/debug"

	"yr/cli"
)

// Version is what dscli says of itself: the version, and the commit if the build knows it.
func Version(version string) string {
	if commit := Commit(); commit != "" {
		return fmt.Sprintf("dscli %s (commit: %s)", version, commit)
	}
	return "dscli " + version
}

// Commit is the commit that this program was built from; "" if it does not know.
func Commit() string {
	build, _ := debug.ReadBuildInfo()
	if build == nil {
		return ""
	}
	for _, s := range build.Settings {
		if s.Key == "vcs.revision" {
			return s.Value
		}
	}
	return ""
}

// Log writes what dscli says, a line each: "[INFO] text" to Out, what is worse to Err.
type Log struct{ Out, Err io.Writer }

// Infof says how things go.
func (l Log) Infof(format string, args ...any) { say(l.Out, "INFO", format, args) }

// Warnf says what should be looked at.
func (l Log) Warnf(format string, args ...any) { say(l.Err, "WARNING", format, args) }

// Errorf says what went wrong.
func (l Log) Errorf(format string, args ...any) { say(l.Err, "ERROR", format, args) }

func say(w io.Writer, level, format string, args []any) {
	(&cli.Output{Err: w}).Messagef("[%s] %s", level, fmt.Sprintf(format, args...))
}
