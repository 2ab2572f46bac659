package functions

import "fmt"

// Kind classifies the errors of the registry. It works with errors.Is and errors.As.
type Kind string

// The kinds.
const (
	Invalid         Kind = "invalid"
	Exists          Kind = "exists"
	Stale           Kind = "changed meanwhile"
	Unchanged       Kind = "unchanged"
	InUse           Kind = "in use"
	NoFunction      Kind = "no such function"
	NoVersion       Kind = "no such version"
	NoAlias         Kind = "no such alias"
	NoLabel         Kind = "no such label"
	AliasExists     Kind = "alias exists"
	BadWeights      Kind = "bad weights"
	TooManyVersions Kind = "too many versions"
	TooManyAliases  Kind = "too many aliases"
)

func (k Kind) Error() string { return string(k) }

type refusal struct {
	kind Kind
	text string
}

func (r *refusal) Error() string { return r.text }
func (r *refusal) Unwrap() error { return r.kind }

// Errorf makes an error of this kind.
func (k Kind) Errorf(format string, args ...any) error {
	return &refusal{k, fmt.Sprintf(format, args...)}
}
