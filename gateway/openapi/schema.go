package openapi

import (
	"cmp"
	"encoding"
	"encoding/json"
	"path"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"time"
)

// schemas follows the rules of encoding/json. The types of responses are named components, in which
// the fields that are always written are required. In requests any field may be left out.
type schemas struct{ named fields }

func (s *schemas) content(body any, request bool) fields {
	if media, ok := body.(Media); ok {
		return fields{string(media): fields{"schema": fields{"type": "string", "format": "binary"}}}
	}
	return fields{"application/json": fields{"schema": s.of(reflect.TypeOf(body), request)}}
}

func (s *schemas) of(t reflect.Type, request bool) fields {
	switch {
	case t == reflect.TypeFor[time.Time]():
		return fields{"type": "string", "format": "date-time"}
	case t.Kind() == reflect.Pointer && t.Elem().Kind() == reflect.Struct && !request && t.Elem() != reflect.TypeFor[time.Time]():
		return fields{"nullable": true, "allOf": []fields{s.of(t.Elem(), request)}} // a $ref can have no siblings
	case t.Kind() == reflect.Pointer:
		schema := s.of(t.Elem(), request)
		schema["nullable"] = true
		return schema
	case t.Implements(reflect.TypeFor[json.Marshaler]()), t.Kind() == reflect.Interface:
		return fields{"nullable": true}
	case t.Implements(reflect.TypeFor[encoding.TextMarshaler]()):
		return fields{"type": "string"}
	}
	switch t.Kind() {
	case reflect.Bool:
		return fields{"type": "boolean"}
	case reflect.String:
		return fields{"type": "string"}
	case reflect.Float32, reflect.Float64:
		return fields{"type": "number"}
	case reflect.Map:
		return fields{"type": "object", "nullable": true, "additionalProperties": s.of(t.Elem(), request)}
	case reflect.Slice, reflect.Array:
		if t.Kind() == reflect.Slice && t.Elem().Kind() == reflect.Uint8 {
			return fields{"type": "string", "format": "byte", "nullable": true}
		}
		return fields{"type": "array", "nullable": true, "items": s.of(t.Elem(), request)}
	case reflect.Struct:
		if request || t.Name() == "" {
			return s.object(t, request)
		}
		name := nameOf(t)
		if s.named[name] == nil {
			s.named[name] = fields{} // a type may contain itself
			s.named[name] = s.object(t, request)
		}
		return fields{"$ref": "#/components/schemas/" + name}
	default:
		return fields{"type": "integer"}
	}
}

var qualifiedName = regexp.MustCompile(`[\w./]+`)

// publishedNames maps Go types to the names under which they were released. Client generators derive class
// names from these, so they must not change when a type moves or is renamed.
var publishedNames = map[string]string{
	"yr/gateway.tenantLookup":            "gateway.whose",
	"yr/gateway/httpapi.Error":           "answer.Error",
	"yr/gateway/httpapi.Page":            "answer.Page",
	"yr/gateway/httpapi.Unreachable":     "answer.Unreachable",
	"yr/gateway/httpapi.SandboxEnvelope": "sandbox.Envelope",
	"yr/gateway/httpapi.CommandOutput":   "sandbox.Output",
	"yr/gateway/httpapi.CommandRef":      "sandbox.Started",
	"yr/gateway/httpapi.TaskLog":         "shapes.Log",
	"yr/gateway/httpapi.TaskPage":        "shapes.Page",
	"yr/gateway/httpapi.TaskQueue":       "shapes.Queue",
	"yr/gateway/httpapi.TaskResult":      "shapes.Result",

	"yr/gateway/httpapi.Endpoint":       "api.Endpoint",
	"yr/gateway/httpapi.MasterView":     "api.MasterView",
	"yr/gateway/httpapi.MasterInfo":     "scheduler.MasterInfo",
	"yr/gateway/httpapi.Topology":       "scheduler.Topology",
	"yr/gateway/httpapi.TopologyMember": "scheduler.TopologyMember",
	"yr/gateway/httpapi.Resources":      "scheduler.Resources",
	"yr/gateway/httpapi.ResourceUnit":   "scheduler.Unit",
	"yr/gateway/httpapi.Amounts":        "scheduler.Amounts",
	"yr/gateway/httpapi.Amount":         "scheduler.Amount",
	"yr/gateway/httpapi.Scalar":         "scheduler.Scalar",
	"yr/gateway/httpapi.Identity":       "iam.Identity",
	"yr/gateway/httpapi.DashboardLink":  "dashboard.Link",
	"yr/gateway/httpapi.LogInstance":    "logs.Instance",
	"yr/pkg/functions.AsyncResult":      "results.Result",
	"yr/workloads/appspec.Outcome":      "applications.Outcome",
	"yr/workloads/appspec.Difference":   "applications.Difference",
	"yr/workloads/appspec.View":         "applications.View",
	"yr/workloads/appspec.ReleaseView":  "applications.ReleaseView",
	"yr/workloads/appspec.ServiceView":  "applications.ServiceView",
	"yr/workloads/appspec.ScheduleView": "applications.ScheduleView",
	"yr/workloads/appspec.SecretView":   "applications.SecretView",
}

// nameOf returns a type's name in the document: rest.Reply[[]rest.Unit] becomes rest.Reply.List.rest.Unit.
func nameOf(t reflect.Type) string {
	names := qualifiedName.FindAllString(t.PkgPath()+"."+strings.ReplaceAll(t.Name(), "[]", "List "), -1)
	for i, name := range names {
		names[i] = cmp.Or(publishedNames[name], path.Base(name))
	}
	return strings.Join(names, ".")
}

func (s *schemas) object(t reflect.Type, request bool) fields {
	properties, required := fields{}, []string{}
	var add func(t reflect.Type)
	add = func(t reflect.Type) {
		var embedded []reflect.Type
		for f := range t.Fields() {
			tag := strings.Split(f.Tag.Get("json"), ",")
			name := cmp.Or(tag[0], f.Name)
			switch {
			case f.Anonymous && tag[0] == "" && f.Type.Kind() == reflect.Struct:
				embedded = append(embedded, f.Type)
			case f.IsExported() && name != "-" && properties[name] == nil: // an outer field hides an embedded one
				properties[name] = s.of(f.Type, request)
				if !request && !slices.Contains(tag[1:], "omitempty") && !slices.Contains(tag[1:], "omitzero") {
					required = append(required, name)
				}
			}
		}
		for _, inner := range embedded {
			add(inner)
		}
	}
	add(t)
	schema := fields{"type": "object", "properties": properties}
	if len(required) > 0 {
		schema["required"] = required
	}
	return schema
}
