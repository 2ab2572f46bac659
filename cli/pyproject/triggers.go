package pyproject

import (
	"maps"
	"slices"
	"strings"

	"yr/workloads/appspec"
)

// readTriggers reads the tables [tool.yr.triggers.NAME]. The node checks whether their keys go together.
func readTriggers(all *table, m *appspec.Manifest) {
	for _, name := range all.keys() {
		t := all.child(name)
		trigger := appspec.Trigger{Name: name, Task: t.text("task"), Decode: t.text("decode"), Envelope: t.flag("envelope")}
		texts := trigger.Texts()
		for _, key := range slices.Sorted(maps.Keys(texts)) {
			*texts[key] = t.text(key)
		}
		trigger.TLS, trigger.Prefetch = t.flag("tls"), t.count("prefetch")
		sink := readSink(t)
		if sink != (appspec.Sink{}) {
			trigger.Sinks = []appspec.Sink{sink}
		}
		t.rejectUnknown()
		for _, part := range []string{trigger.Task, sink.Actor} {
			isListed := slices.ContainsFunc(m.Entries, func(e appspec.Entry) bool { return e.Name == part })
			if strings.Contains(part, ":") && !isListed {
				m.Entries = append(m.Entries, appspec.Entry{Name: part})
			}
		}
		m.Triggers = append(m.Triggers, trigger)
	}
}

func readSink(t *table) appspec.Sink {
	sink := appspec.Sink{Actor: t.text("actor"), Method: t.text("method"), Name: t.text("name")}
	from := t.text("name-from")
	switch kind, name, _ := strings.Cut(from, ":"); {
	case kind == "header" && name != "":
		sink.NameHeader = name
	case kind == "field" && name != "":
		sink.NameField = name
	case from == "key" && sink.Name != "":
		t.fail("name-from", "and name exclude each other; remove one")
	case from != "" && from != "key":
		t.fail("name-from", `must be "key", "header:NAME" or "field:NAME"`)
	}
	return sink
}
