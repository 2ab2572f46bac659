package wire

import (
	"testing"

	"yr/pkg/yr"
)

func TestTheNumberOfResultsHasALimit(t *testing.T) {
	for _, n := range []uint16{256, MaxReturns, MaxReturns + 1} {
		var call Call
		_, body, _, _ := Next(AppendCall(nil, 0, &Call{ID: yr.NewID(), Returns: n}))
		callErr := DecodeCall(body, &call)
		_, body, _, _ = Next(AppendResult(nil, 0, call.ID, make([]Value, n)))
		_, values, _, resultErr := DecodeResult(body, nil)
		allowed := n <= MaxReturns
		if (callErr == nil) != allowed || (resultErr == nil) != allowed {
			t.Errorf("%d results: the call gave %v, and the result gave %v", n, callErr, resultErr)
		}
		if allowed && (call.Returns != n || len(values) != int(n)) {
			t.Errorf("%d results were decoded as %d in the call and %d in the result", n, call.Returns, len(values))
		}
	}
}
