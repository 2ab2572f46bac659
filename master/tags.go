package master

import (
	"errors"

	"yr/pkg/yr"
)

const keepTagOp = "keep the node's tag"

// ErrTagReused refuses a node that has kept running while the cluster forgot it. Its processes and objects have IDs
// with a tag that is no longer its own, so they have to end.
var ErrTagReused error = yr.E(keepTagOp, yr.ParamInvalid,
	"the cluster has forgotten this node while it was cut off, and has given its tag away; stop the node and start it again")

// IsTagReused also recognizes an ErrTagReused that the leader has sent.
func IsTagReused(err error) bool {
	for ; err != nil; err = errors.Unwrap(err) {
		if e, ok := errors.AsType[*yr.Error](err); ok && e.Op == keepTagOp {
			return true
		}
	}
	return false
}
