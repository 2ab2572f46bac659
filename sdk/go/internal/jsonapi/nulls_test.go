package jsonapi

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
	"yr/sdk/go/session"
)

type programOfEdition string

func (e programOfEdition) Session() *session.Session {
	return session.New(session.Options{Hello: &wirepb.Hello{Edition: string(e)}})
}

type dated struct{ Paid time.Time }

type receipt struct {
	dated
	Cents  int `json:"total,omitempty"`
	Tip    *int
	Lines  []*receipt
	Counts map[string]int
	Note   any
	Raw    json.RawMessage
}

func TestANullInsideAResultNeedsATypeWithNil(t *testing.T) {
	for text, refusal := range map[string]string{
		`{"tip": null, "lines": [null], "counts": null, "note": [{"a": null}], "raw": [null]}`: "",
		`{"note": "null"}`:            "",
		`{"total": null}`:             "int in the field total of jsonapi.receipt",
		`{"lines": [{"paid": null}]}`: "time.Time in the field paid of jsonapi.receipt",
		`{"counts": {"pens": null}}`:  "int in the field counts of jsonapi.receipt",
	} {
		_, err := Decode[receipt](programOfEdition("0.5"), "read", []byte(text))
		require.NoError(t, err, text)
		if _, err = Decode[receipt](programOfEdition("0.6"), "read", []byte(text)); refusal == "" {
			require.NoError(t, err, text)
		} else {
			require.ErrorIs(t, err, yr.Deserialization, text)
			require.ErrorContains(t, err, refusal)
		}
	}
}
