package answer

import (
	"errors"

	"yr/pkg/yr"
)

// ErrForbidden is wrapped by errors for a caller who is authenticated but lacks permission. They have the code yr.Unauthorized
// and the status 403.
var ErrForbidden = errors.New("forbidden")

type forbidden struct{ error }

func (f forbidden) Unwrap() []error { return []error{f.error, ErrForbidden} }

// Forbidden returns an error that wraps ErrForbidden.
func Forbidden(format string, args ...any) error {
	return forbidden{yr.E("authorize", yr.Unauthorized, format, args...)}
}

// WrongTenant returns the error for a token that names another tenant's resource. The message does not reveal that tenant.
func WrongTenant(own yr.Tenant, kind, name string) error {
	return Forbidden("the token is for tenant %s, and %s %.140q is not its own; use a token of the right tenant", own, kind, name)
}
