package frontend

// Keeps the causes of failures from visitors. A start error can quote a secret, and so can the errors that repeat it,
// such as those of a full queue.

import (
	"errors"
	"net/http"
	"slices"

	"yr/gateway/httpapi"
	"yr/pkg/tokens"
	"yr/pkg/yr"
	"yr/workloads/services"
)

// visitorHeader tells the owner of the queue that a forwarded request is a visitor's.
const visitorHeader = "X-Yr-Visitor"

const visitorMessage = "the service could not complete the request; try again later. " +
	"Its operator finds the cause with `yr why TRACE_ID`"

// shownToVisitors are the mistakes in a request, and the exception with which a handler responds to one.
var shownToVisitors = []error{
	yr.Unauthorized, httpapi.ErrForbidden, services.BadRequest, services.BadEvent, services.BadSession,
	services.NoSession, badCookie, largeBody, slowBody, services.Raised,
}

// isVisitor reports whether the caller has no token for the function, or only a user's token for a web application.
func isVisitor(r *http.Request, app bool) bool {
	if r.Context().Value(anonymousKey{}) != nil || r.Header[visitorHeader] != nil {
		return true
	}
	return app && httpapi.Caller(r.Context()).Role == tokens.User
}

// failureForCaller is like failureOf, but leaves out what the caller must not read.
func (c *call) failureForCaller(err error) failure {
	f := c.failureOf(err)
	if c.visitor && !slices.ContainsFunc(shownToVisitors, func(kind error) bool { return errors.Is(err, kind) }) {
		f.Message = visitorMessage
	}
	return f
}
