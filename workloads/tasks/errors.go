package tasks

import (
	"fmt"

	"yr/pkg/yr"
)

// Errors to match with errors.Is.
var (
	ErrNoProject     = newError(yr.ObjectNotFound, "no such project; `yr tasks projects` lists them")
	ErrNoVersion     = newError(yr.ObjectNotFound, "no such version; deploy it again")
	ErrNoFunction    = newError(yr.ObjectNotFound, "no such function; deploy it first")
	ErrNoInvocation  = newError(yr.ObjectNotFound, "no such task, or its retention is over; `yr tasks list` shows those that are kept")
	ErrNoSchedule    = newError(yr.ObjectNotFound, "no such schedule; `yr schedules list` shows them")
	ErrNotReleased   = newError(yr.ObjectNotFound, "the application's release has no such task; define it at the top level of a module in [tool.yr] modules")
	ErrApplication   = newError(yr.KeyExists, "the project belongs to an application; change it with `yr deploy` or `yr apps remove`")
	ErrOverlap       = newError(yr.KeyExists, "the schedule's last run has not ended, and the schedule or its task has overlap=False; wait for that run, or cancel it")
	ErrNoAttempt     = newError(yr.ObjectNotFound, "no such attempt")
	ErrNoStep        = newError(yr.ObjectNotFound, "no such step; `yr tasks show` lists them")
	ErrNoValue       = newError(yr.ObjectNotFound, "no such value is stored; send it again")
	ErrNoWorker      = newError(yr.InstanceNotFound, "this worker has been given up")
	ErrNoParent      = newError(yr.ParamInvalid, "no such parent")
	ErrProjectExists = newError(yr.KeyExists, "the project exists")
	ErrDeleting      = newError(yr.KeyExists, "the project is being deleted; try again when its tasks have ended")
	ErrEnded         = newError(yr.KeyExists, "it has ended")
	ErrNoRetry       = newError(yr.KeyExists, "only a task that has failed, timed out or been cancelled can be retried")
	ErrNoUndo        = newError(yr.KeyExists, "only a task that has ended without success, and has steps left to undo, can be undone")
	ErrNoMove        = newError(yr.KeyExists, "only a task that waits or has ended badly can be moved; pause a running one, and try again when it sleeps")
	ErrChanged       = newError(yr.KeyExists, "it has run since the dry run; pause it, or try again")
	ErrStarted       = newError(yr.KeyExists, "the attempt has started before")
	ErrNotStarted    = newError(yr.KeyExists, "the attempt has not started")
	ErrFinished      = newError(yr.KeyExists, "the attempt has finished before")
	ErrAttemptEnded  = newError(yr.KeyExists, "the attempt has ended")
)

func newError(code yr.Code, text string) error { return &yr.Error{Code: code, Op: text} }

// About prefixes an error with the name that the request referred to.
func About[T ~string](name T, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%.80q: %w", name, err)
}

// Invalid returns the error for a request that can never succeed.
func Invalid(format string, args ...any) error {
	return yr.E("tasks", yr.ParamInvalid, format, args...)
}
