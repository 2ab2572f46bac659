package frontend

import (
	"errors"
	"math"
	"net/http"
	"strconv"

	"yr/gateway/httpapi"
	"yr/pkg/functions"
	"yr/pkg/yr"
	"yr/workloads/services"
)

// The error kinds that only this package uses.
const (
	largeBody   services.Kind = "body too large"
	slowBody    services.Kind = "body too slow"
	unreachable services.Kind = "owner unreachable"
	noStream    services.Kind = "no stream"
	badCookie   services.Kind = "bad affinity cookie"
)

// codes maps errors to openYuanrong's codes and to HTTP statuses.
var codes = []struct {
	kind         error
	code, status int
}{
	{services.BadRequest, 200400, http.StatusBadRequest},
	{badCookie, 200400, http.StatusBadRequest},
	{httpapi.ErrForbidden, 200403, http.StatusForbidden},
	{yr.Unauthorized, 200401, http.StatusUnauthorized},
	{services.NoSession, 200404, http.StatusNotFound},
	{slowBody, 200408, http.StatusRequestTimeout},
	{services.QueueFull, 200429, http.StatusTooManyRequests},
	{services.LoadFailed, 4001, http.StatusBadGateway},
	{services.BadEvent, 4001, http.StatusBadRequest},
	{services.Raised, 4002, http.StatusInternalServerError},
	{services.LargeResult, 4004, http.StatusInternalServerError},
	{services.BadResult, 4007, http.StatusInternalServerError},
	{services.Timeout, 4010, http.StatusGatewayTimeout},
	{services.BadResources, 4026, http.StatusServiceUnavailable},
	{services.BadSession, 4037, http.StatusBadRequest},
	{largeBody, 4140, http.StatusRequestEntityTooLarge},
	{services.InitFailed, 4201, http.StatusBadGateway},
	{services.InitTimeout, 4211, http.StatusGatewayTimeout},
	{functions.NoFunction, 150424, http.StatusNotFound},
	{functions.NoVersion, 150424, http.StatusNotFound},
	{services.AtMaxInstances, 150429, http.StatusServiceUnavailable},
	{services.QueueTimeout, 150430, http.StatusServiceUnavailable},
	{functions.NoLabel, 150444, http.StatusNotFound},
	{noStream, 330404, http.StatusNotFound},
	{services.Lost, int(yr.InstanceExited), http.StatusBadGateway},
	{unreachable, int(yr.Communication), http.StatusBadGateway},
	{services.Stopping, int(yr.Finalized), http.StatusServiceUnavailable},
	{services.CallerGone, 200499, 499}, // for the log: nobody reads the response
}

const internalError = 150500

// failure is the body of an error response.
type failure struct {
	Code    int    `json:"code"`
	Message string `json:"message"`
	Trace   string `json:"trace_id"`

	status int
}

// failureOf translates an error. On openYuanrong's routes, only the codes 200xxx keep their status, and all others get 500. Web
// applications always keep the status.
func (c *call) failureOf(err error) failure {
	f := failure{internalError, err.Error(), c.Trace, http.StatusInternalServerError}
	if !errors.Is(err, services.Raised) {
		f.Message = functions.WithNamesOf(c.Function, f.Message)
	}
	for _, known := range codes {
		if errors.Is(err, known.kind) {
			f.Code = known.code
			if c.app || known.code/1000 == 200 {
				f.status = known.status
			}
			break
		}
	}
	if own := (*services.Failure)(nil); errors.As(err, &own) && own.Code != 0 {
		f.Code = own.Code
	}
	return f
}

func (c *call) fail(w http.ResponseWriter, err error) {
	f := c.failureForCaller(err)
	c.setIDHeaders(w.Header())
	w.Header().Set("X-Inner-Code", strconv.Itoa(f.Code))
	if f.status == http.StatusUnauthorized {
		w.Header().Set("WWW-Authenticate", "Bearer")
	}
	if own, ok := errors.AsType[*services.Failure](err); ok && own.RetryAfter > 0 {
		w.Header().Set("Retry-After", strconv.Itoa(int(math.Ceil(own.RetryAfter.Seconds()))))
	} else if f.status == http.StatusTooManyRequests {
		w.Header().Set("Retry-After", "1")
	}
	httpapi.Write(w, f.status, f)
}
