package multinode

import (
	"errors"
	"net/http"

	"yr/gateway/answer"
	"yr/pkg/yr"
	"yr/workloads/tasks"
)

// refusal is an answer that the client turns into an exception of its own if status and text are exactly these.
type refusal struct {
	status int
	detail string
}

func (r refusal) Error() string { return r.detail }

var (
	errNoHeader       = refusal{403, "Not authenticated"}
	errScheme         = refusal{403, "Invalid authentication credentials"}
	errKey            = refusal{403, "The API key is invalid"}
	errNoRoute        = refusal{404, "Not Found"}
	errMethod         = refusal{405, "Method Not Allowed"}
	errOffset         = refusal{400, "The next offset is in an invalid format"}
	errParentFunction = refusal{400, "The parent function name is missing"}
	errParentID       = refusal{400, "The parent invocation ID is missing"}
	errLongName       = refusal{400, "The project name is too long"}

	refusals = map[error]refusal{
		tasks.ErrDeleting:      {400, "The project is being deleted"},
		tasks.ErrNoParent:      {400, "The ID of the parent invocation is invalid"},
		tasks.ErrNoProject:     {404, "A project with this name does not exist"},
		tasks.ErrNoVersion:     {404, "A version with this ID does not exist for this project"},
		tasks.ErrNoFunction:    {404, "A function with this name does not exist for this project version"},
		tasks.ErrNoInvocation:  {404, "An invocation with this ID does not exist for this function"},
		tasks.ErrNoAttempt:     {404, "An execution with this ID does not exist for this invocation"},
		tasks.ErrProjectExists: {409, "A project with this name already exists."},
		tasks.ErrEnded:         {409, "This invocation has already terminated"},
		tasks.ErrStarted:       {409, "This execution has already started"},
		tasks.ErrNotStarted:    {409, "This execution has not yet started"},
		tasks.ErrFinished:      {409, "This execution has already finished"},
		tasks.ErrAttemptEnded:  {409, "This execution has already terminated"},
	}
)

// flaw is what is wrong with a field. It never repeats the value: a worker could not report so long an error.
type flaw struct {
	Type  string `json:"type"`
	Where []any  `json:"loc"`
	Text  string `json:"msg"`
}

func (f *flaw) Error() string { return f.Text }

// demand is nil if ok.
func demand(ok bool, text string, where ...any) error {
	if ok {
		return nil
	}
	return &flaw{"value_error", where, text}
}

func fail(w http.ResponseWriter, err error) {
	r := refusal{answer.Status(yr.CodeOf(err)), err.Error()}
	known := errors.As(err, &r)
	for cause, said := range refusals {
		if errors.Is(err, cause) {
			r, known = said, true
		}
	}
	if !known && errors.Is(err, yr.ParamInvalid) {
		err = demand(false, err.Error(), "body")
	}
	if f, ok := errors.AsType[*flaw](err); ok {
		answer.Write(w, http.StatusUnprocessableEntity, fields{"detail": []*flaw{f}})
		return
	}
	answer.Write(w, r.status, fields{"detail": r.detail})
}
