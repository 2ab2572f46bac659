package jsonapi

import (
	"bytes"
	"encoding/json"
	"log"
	"net/netip"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

type retries struct{ Pause time.Duration }

type reminder struct {
	retries
	After  *time.Duration `json:"after"`
	ByHost map[netip.Addr][]time.Duration
	Tags   []string
	Photo  []byte
	Labels map[int]string
	Raw    json.RawMessage
	Extra  any
	Absent []int `json:",omitempty"`
}

var someReminder = reminder{
	retries: retries{-time.Millisecond}, After: new(90 * time.Second), Extra: []any{time.Nanosecond, int64(1 << 60), 2.0},
	ByHost: map[netip.Addr][]time.Duration{netip.IPv6Loopback(): {time.Hour}},
}

func TestValuesGetPythonsForm(t *testing.T) {
	text, err := Encode(programOfEdition("0.6"), "start", someReminder)
	require.NoError(t, err)
	require.JSONEq(t, `{"Pause": "-0.001000000", "after": "90.000000000", "ByHost": {"::1": ["3600.000000000"]}, "Tags": [],
		"Photo": "", "Labels": {}, "Raw": null, "Extra": ["0.000000001", 1152921504606846976, 2]}`, string(text))
	require.Contains(t, string(text), "1152921504606846976,2.0")

	_, err = Encode(programOfEdition("0.6"), "start", reminder{Tags: []string{"\xff"}})
	require.ErrorContains(t, err, "Tags: the text")
}

func TestAnOldEditionSendsWhatEncodingJSONWrites(t *testing.T) {
	var warnings bytes.Buffer
	log.SetOutput(&warnings)
	defer log.SetOutput(os.Stderr)
	text, err := Encode(programOfEdition("0.5"), "start", someReminder)
	require.NoError(t, err)
	want, _ := json.Marshal(someReminder)
	require.Equal(t, want, text)
	require.Contains(t, warnings.String(), "time.Duration")

	nanoseconds, err := Decode[time.Duration](programOfEdition("0.5"), "result", []byte("90"))
	require.NoError(t, err)
	require.Equal(t, 90*time.Nanosecond, nanoseconds)
}

func TestADurationComesBackEqual(t *testing.T) {
	client := programOfEdition("0.6")
	rapid.Check(t, func(t *rapid.T) {
		sent := map[string][]retries{"key": {{time.Duration(rapid.Int64().Draw(t, "nanoseconds"))}}}
		text, err := Encode(client, "start", sent)
		require.NoError(t, err)
		arrived, err := Decode[map[string][]retries](client, "result", text)
		require.NoError(t, err)
		require.Equal(t, sent, arrived)
	})
	for _, text := range []string{`90`, `"soon"`, `"1e11"`, `"1e999999"`, `"Inf"`} {
		_, err := Decode[retries](client, "result", []byte(`{"Pause": `+text+`}`))
		require.ErrorContains(t, err, "Pause", text)
	}
}
