package appspec

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestATriggerIsResolvedAndChecked(t *testing.T) {
	const kafka, rabbit = `"kafka": "h:1", "topic": "t", "task": "f"`, `"rabbitmq": "amqp://h", "queue": "q", "task": "f"`
	const sink = `{"actor": "A", "method": "m"}`
	for fields, refusal := range map[string]string{
		kafka:  "",
		rabbit: "",
		kafka + `, "sasl": "PLAIN", "user": "u", "password": "$SECRET"`:                        "",
		`"stream": "s", "sinks": [{"actor": "A", "method": "m", "name_field": "n"}]`:           "",
		`"kafka": "h:1", "topic": "t", "sinks": [` + strings.Repeat(sink+",", 15) + sink + `]`: "",
		`"kafka": "h:1", "topic": "t", "sinks": [` + strings.Repeat(sink+",", 16) + sink + `]`: "at most 16",
		`"task": "f"`:             "exactly one of",
		kafka + `, "stream": "s"`: "exactly one of",
		kafka + `, "name": "a/b"`: "cannot be used",
		kafka + `, "name": "` + strings.Repeat("n", 121) + `"`: "up to 120",
		kafka + `, "user": "u", "password": "$SECRET"`:         "go together",
		kafka + `, "password": "hunter2"`:                      "must come from secrets",
		kafka + `, "group": "$UNKNOWN"`:                        "group names a variable",
		kafka + `, "ca": "$SECRET"`:                            "need tls",
		kafka + `, "decode": "avro"`:                           "json, text or bytes",
		kafka + `, "decode": "cloudevent"`:                     "actors of Spawn",
		kafka + `, "sinks": [` + sink + `]`:                    "either a task",
		rabbit + `, "prefetch": 10001`:                         "from 1 to 10000",
		rabbit + `, "tls": true`:                               "amqps://",
		rabbit + `, "rabbitmq": "amqp://u:hunter2@h"`:          "must come from secrets",
		rabbit + `, "rabbitmq": "$SECRET"`:                     "must be a URL",
		rabbit + `, "rabbitmq": "amqps://h?keyfile=/etc"`:      "no query",
		`"stream": "s", "task": "f", "user": "u"`:              "none of the keys",
		`"stream": "s", "sinks": [` + sink + `]`:               "no key or headers",
	} {
		trigger := Trigger{Name: "in"}
		require.NoError(t, json.Unmarshal([]byte("{"+fields+"}"), &trigger))
		var err error
		if trigger.Source, err = trigger.Resolve(map[string]string{"SECRET": "hunter2"}); err == nil {
			err = trigger.Check()
		}
		if refusal == "" {
			require.NoError(t, err, fields)
			continue
		}
		require.ErrorContains(t, err, refusal, fields)
		require.NotContains(t, err.Error(), "hunter2")
	}
}
