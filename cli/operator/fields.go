package operator

// Reads the fields of a resource. Reading removes a field, so that those which remain can be reported as ignored.

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"yr/pkg/kube"
	"yr/pkg/yr"
)

// ignoredField is an entry of status.ignored. It never holds the field's value, which may be a password.
type ignoredField struct {
	Field  string `json:"field"`
	Reason string `json:"reason"`
}

// findings are what the translation of one resource has to report.
type findings struct {
	ignored []ignoredField
	err     error // the first field that makes the resource unusable
}

// fields is an object inside a resource.
type fields struct {
	path   string      // such as spec.host
	unread kube.Object // nil if the resource lacks the object
	found  *findings
}

// take removes a field and returns its value, or the zero value if it is absent.
func take[T any](f fields, key string) (value T) {
	encoded, _ := json.Marshal(f.unread[key]) // it was decoded from JSON
	delete(f.unread, key)
	if json.Unmarshal(encoded, &value) != nil {
		f.fail(key, "must be %s", describeType(value))
	}
	return value
}

func describeType(value any) string {
	switch value.(type) {
	case string:
		return "a text"
	case int, *int:
		return "a whole number"
	case bool:
		return "true or false"
	case []string:
		return "a list of texts"
	case []kube.Object:
		return "a list of objects"
	}
	return "an object"
}

// require takes a text that must not be empty.
func (f fields) require(key string) string {
	text := take[string](f, key)
	if text == "" {
		f.fail(key, "is missing")
	}
	return text
}

// at returns a nested object.
func (f fields) at(key string) fields {
	nested, ok := f.unread[key].(kube.Object)
	if !ok && f.has(key) {
		f.fail(key, "must be an object")
	}
	return fields{f.path + "." + key, nested, f.found}
}

// each returns the objects of a list, which must not be empty.
func (f fields) each(key string) (items []fields) {
	list, _ := f.unread[key].([]any)
	for i, item := range list {
		if nested, ok := item.(kube.Object); ok {
			items = append(items, fields{fmt.Sprintf("%s.%s[%d]", f.path, key, i), nested, f.found})
		}
	}
	if len(items) == 0 || len(items) != len(list) {
		f.fail(key, "must be a list of one or more objects")
	}
	return items
}

func (f fields) has(key string) bool { return f.unread[key] != nil }

// ignore removes fields, and reports those that were present.
func (f fields) ignore(reason string, keys ...string) {
	for _, key := range keys {
		if f.has(key) {
			f.report(key, reason)
		}
		delete(f.unread, key)
	}
}

func (f fields) report(key, reason string) {
	f.found.ignored = append(f.found.ignored, ignoredField{f.path + "." + key, reason})
}

// ignoreRest reports all values that were not read.
func (f fields) ignoreRest() {
	for _, key := range slices.Sorted(maps.Keys(f.unread)) {
		f.ignoreValue(key, f.unread[key])
	}
}

func (f fields) ignoreValue(key string, value any) {
	switch value := value.(type) {
	case nil:
	case kube.Object:
		fields{f.path + "." + key, value, f.found}.ignoreRest()
	case []any:
		for i, item := range value {
			f.ignoreValue(fmt.Sprintf("%s[%d]", key, i), item)
		}
	default:
		f.report(key, "yr has no such setting")
	}
}

// fail makes the resource unusable. The message continues a sentence that begins with the field's path.
func (f fields) fail(key, format string, args ...any) {
	if f.found.err == nil {
		f.found.err = yr.E("read the resource", yr.ParamInvalid, "%s.%s %s", f.path, key, fmt.Sprintf(format, args...))
	}
}
