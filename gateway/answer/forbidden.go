package answer

import (
	"errors"

	"yr/pkg/yr"
)

// ErrForbidden is in the errors of a caller who is known and may not do this. Their code is yr.Unauthorized and their status 403.
var ErrForbidden = errors.New("forbidden")

type forbidden struct{ error }

func (f forbidden) Unwrap() []error { return []error{f.error, ErrForbidden} }

// Forbidden makes such an error.
func Forbidden(format string, args ...any) error {
	return forbidden{yr.E("authorize", yr.Unauthorized, format, args...)}
}

// NotOwn is the error of a tenant's token that names something of another tenant. It does not say which.
func NotOwn(own yr.Tenant, kind, name string) error {
	return Forbidden("the token is for tenant %s, and %s %.140q is not its own; use a token of the right tenant", own, kind, name)
}
