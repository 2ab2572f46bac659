package yr

// What a function has raised, and the text in which that reaches its caller.

import (
	"encoding/json"
	"errors"
	"fmt"
	"runtime/debug"
	"strings"

	"yr/pkg/edition"
	"yr/sdk/go/session"
)

const (
	// tracebackHead ends the message in the text of an exception.
	tracebackHead = "\n\nTraceback (Go):\n"
	// reportHead begins the last line, which has an errorReport as JSON.
	reportHead = "\nfor Go: "
	maxMessage = 32 << 10 // bytes of an error's message that reach the caller
)

// Exception is what a function raised; errors.As finds it.
type Exception struct {
	Class     string // "ValueError"; from Go the type of the error, or "panic"
	Message   string
	Traceback string // as its language prints it

	report   *errorReport     `yr:"-"` // nil unless a Go function has returned an error
	receiver *session.Session `yr:"-"` // whose edition decides whether texts are compared; nil in the function's worker
}

type errorReport struct {
	Build string     `json:"build"` // see thisBuild
	Error *errorNode `json:"error"`
}

func reportOf(err error) *errorReport { return &errorReport{thisBuild(), errorTreeOf(err)} }

func (e *Exception) Error() string {
	if e.Message == "" {
		return e.Class
	}
	return e.Class + ": " + e.Message
}

// Unwrap returns the error that a Go function has returned, as far as errors.Is and errors.As can tell.
// See [RegisterError] and [RegisterErrorType].
func (e *Exception) Unwrap() error {
	if e.report == nil {
		return nil
	}
	return e.report.Error.rebuild()
}

// Is matters only before edition 0.6. Where nothing else can tell, it reports whether a Go function has returned or
// wrapped an error with the type and the text of target.
func (e *Exception) Is(target error) bool {
	if e.receiver == nil || e.receiver.Edition().Has(edition.GoErrors) || target == nil {
		return false
	}
	if !strings.Contains(e.Traceback, "\n"+causeLine(target)) || e.report.decides(target) {
		return false
	}
	e.receiver.ReportOldRule(edition.GoErrors)
	return true
}

// decides reports whether the tree has the target's identity if the worker's error was the target.
func (r *errorReport) decides(target error) bool {
	if r == nil {
		return false
	}
	identity := identityOf(target)
	if r.Build != thisBuild() { // that build may lack a name that this one has registered
		return strings.HasPrefix(identity, valueIdentity)
	}
	return identity != ""
}

// exception reads what a worker says: a line with class and message, an empty one, the traceback.
// The message may have lines, and an empty one, itself.
func exception(text string, receiver *session.Session) *Exception {
	e := &Exception{receiver: receiver}
	if at := strings.LastIndex(text, reportHead); at >= 0 && json.Unmarshal([]byte(text[at+len(reportHead):]), &e.report) == nil {
		text = text[:at]
	}
	said := text
	if at := strings.Index(text, "\n\nTraceback "); at >= 0 {
		said, e.Traceback = text[:at], text[at+2:]
	} else if at := strings.LastIndex(text, "\n\n"); at >= 0 {
		said, e.Traceback = text[:at], text[at+2:]
	}
	e.Class, e.Message, _ = strings.Cut(said, ": ")
	return e
}

// text is the inverse of the function exception.
func (e *Exception) text() string {
	text := fmt.Sprintf("%s: %.*s%s%.*s", e.Class, maxMessage, e.Message, tracebackHead, maxMessage, e.Traceback)
	if e.report != nil {
		report, _ := json.Marshal(e.report)
		text += reportHead + string(report)
	}
	return text
}

// causes lists the innermost errors of err, for people and for [Exception.Is].
func causes(err error) (lines string) {
	switch e := err.(type) { //nolint:errorlint // it walks the chain itself
	case *Exception:
		return e.Traceback + "\n"
	case interface{ Unwrap() []error }:
		for _, inner := range e.Unwrap() {
			lines += causes(inner)
		}
		return lines
	}
	if inner := errors.Unwrap(err); inner != nil {
		return causes(inner)
	}
	return causeLine(err)
}

func causeLine(err error) string { return fmt.Sprintf("caused by %T %.1000q\n", err, err) }

// panicked describes a recovered panic, or with nil a call of runtime.Goexit. It is called by the deferred function.
func panicked(recovered any) *Exception {
	if recovered == nil {
		recovered = "the function called runtime.Goexit"
	}
	return &Exception{Class: "panic", Message: fmt.Sprint(recovered), Traceback: string(debug.Stack())}
}
