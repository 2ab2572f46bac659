package multinode

import (
	"errors"
	"net/http"

	"yr/gateway/httpapi"
	"yr/pkg/yr"
	"yr/workloads/tasks"
)

// apiError is an error response. The client maps it to an exception by its exact status and text.
type apiError struct {
	status int
	detail string
}

func (r apiError) Error() string { return r.detail }

var (
	errNoHeader       = apiError{403, "Not authenticated"}
	errScheme         = apiError{403, "Invalid authentication credentials"}
	errKey            = apiError{403, "The API key is invalid"}
	errNoRoute        = apiError{404, "Not Found"}
	errMethod         = apiError{405, "Method Not Allowed"}
	errOffset         = apiError{400, "The next offset is in an invalid format"}
	errParentFunction = apiError{400, "The parent function name is missing"}
	errParentID       = apiError{400, "The parent invocation ID is missing"}
	errLongName       = apiError{400, "The project name is too long"}

	apiErrors = map[error]apiError{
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

// fieldError is a validation error. It never includes the value, because a worker could not report such a long error.
type fieldError struct {
	Type  string `json:"type"`
	Where []any  `json:"loc"`
	Text  string `json:"msg"`
}

func (f *fieldError) Error() string { return f.Text }

// validate returns a fieldError unless ok is true.
func validate(ok bool, text string, where ...any) error {
	if ok {
		return nil
	}
	return &fieldError{"value_error", where, text}
}

func fail(w http.ResponseWriter, err error) {
	r := apiError{httpapi.Status(yr.CodeOf(err)), err.Error()}
	known := errors.As(err, &r)
	for cause, mapped := range apiErrors {
		if errors.Is(err, cause) {
			r, known = mapped, true
		}
	}
	if !known && errors.Is(err, yr.ParamInvalid) {
		err = validate(false, err.Error(), "body")
	}
	if f, ok := errors.AsType[*fieldError](err); ok {
		httpapi.Write(w, http.StatusUnprocessableEntity, fields{"detail": []*fieldError{f}})
		return
	}
	httpapi.Write(w, r.status, fields{"detail": r.detail})
}
