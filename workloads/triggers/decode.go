package triggers

// Turns a message into the argument of a task, or into messages to actors.

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"yr/workloads/actors"
	"yr/workloads/appspec"
	"yr/workloads/parts"
	"yr/workloads/tasks"
	"yr/workloads/triggers/sources"
)

// maxCopiedBytes limits the copies of a message for several sinks, which share a transaction.
const maxCopiedBytes = 512 << 10

// route is a sink with the stored names of its system and type.
type route struct {
	appspec.Sink
	kind actors.Kind
}

// decoded has either an error, the argument of a task as JSON, or a message for each sink.
type decoded struct {
	err      error
	argument []byte
	toActors []actors.Message
	bytes    int // that storing it takes
}

// resolveSinks fails while an action is not registered, because its messages would become dead letters.
func (c *consumer) resolveSinks(ctx context.Context) (err error) {
	c.routes = nil
	for _, sink := range c.spec.Trigger.Sinks {
		if sink.System == "" {
			class := parts.ActorPrefix(c.spec.ID.Application) + sink.Actor
			if sink.System, err = c.opt.Actors.Systems.Stored(ctx, c.spec.ID.Tenant, class); err != nil {
				return err
			}
			sink.Actor = sink.System
		}
		kind, err := c.opt.Actors.KindOffering(sink.System, sink.Actor, sink.Method)
		if err != nil {
			return err
		}
		c.routes = append(c.routes, route{sink, kind})
	}
	return nil
}

// hot: once per message.
func (c *consumer) decode(m *sources.Message) (d decoded) {
	value, err := c.valueOf(m)
	switch {
	case err != nil:
		d.err = err
	case len(c.routes) > 1 && len(c.routes)*len(value.Data) > maxCopiedBytes:
		d.err = fmt.Errorf("the copies for %d sinks would have over %d bytes; use a trigger for each", len(c.routes), maxCopiedBytes)
	case len(c.routes) > 0:
		d.toActors, d.err = c.address(m, value)
		d.bytes = len(c.routes) * (len(value.Data) + bytesPerWrite)
	case len(value.Data)+len(taskInput(nil)) > tasks.MaxInput:
		d.err = fmt.Errorf("the argument has %d bytes, and a task can get %d", len(value.Data), tasks.MaxInput)
	default:
		d.argument, d.bytes = bytes.Clone(value.Data), len(value.Data)+bytesPerWrite
	}
	if d.err != nil {
		d.bytes = len(m.Key) + len(m.Body) + bytesPerWrite
		for name, header := range m.Headers {
			d.bytes += 4*len(name) + len(header) // JSON may escape the name
		}
	}
	return d
}

func taskInput(argument []byte) []byte { return slices.Concat([]byte("[["), argument, []byte("],{}]")) }

func (c *consumer) valueOf(m *sources.Message) (v actors.Value, err error) {
	v.Type = actors.JSON
	switch decoding := cmp.Or(c.spec.Trigger.Decode, appspec.DecodeJSON); {
	case m.Lost != "":
		return v, errors.New(m.Lost)
	case decoding == appspec.DecodeCloudEvent:
		return c.opt.DecodeCloudEvent(m.Body)
	case m.Body == nil:
		v.Data = []byte("null")
	case decoding == appspec.DecodeBytes:
		v.Data, err = json.Marshal(m.Body)
	case !utf8.Valid(m.Body):
		return v, errors.New(`the body is not UTF-8; set decode = "bytes" for such messages`)
	case decoding == appspec.DecodeText:
		v.Data, err = json.Marshal(string(m.Body))
	case !json.Valid(m.Body):
		return v, errors.New(`the body is not JSON; set decode = "text" for such messages`)
	default:
		v.Data = m.Body
	}
	if err == nil && c.spec.Trigger.Envelope {
		v.Data, err = envelopeOf(m, v.Data)
	}
	return v, err
}

// envelopeOf shows a byte of a key or header that is not UTF-8 as \xNN.
func envelopeOf(m *sources.Message, value json.RawMessage) ([]byte, error) {
	headers := map[string]string{}
	for name, header := range m.Headers {
		headers[name] = escapeInvalid(header)
	}
	return json.Marshal(map[string]any{"value": value, "key": escapeInvalid(m.Key), "headers": headers, "position": m.Label})
}

func escapeInvalid(raw []byte) string {
	var text strings.Builder
	for len(raw) > 0 {
		r, size := utf8.DecodeRune(raw)
		if r == utf8.RuneError && size == 1 {
			fmt.Fprintf(&text, `\x%02x`, raw[0])
		} else {
			text.Write(raw[:size])
		}
		raw = raw[size:]
	}
	return text.String()
}

// address returns a message for each sink, or none at all.
func (c *consumer) address(m *sources.Message, value actors.Value) (all []actors.Message, err error) {
	for _, r := range c.routes {
		one := actors.Message{Action: r.Method, Payload: value}
		switch r.kind {
		case actors.Class: // a host would take a list or an object for several arguments
			one.Payload.Data = slices.Concat([]byte("["), value.Data, []byte("]"))
		case actors.Unnamed:
			one.Spawn = r.Actor
		}
		one.To.System = r.System
		if one.To.Name, err = r.nameIn(m); err != nil {
			return nil, err
		}
		if err := one.Check(); err != nil {
			return nil, err
		}
		all = append(all, one)
	}
	return all, nil
}

func (r *route) nameIn(m *sources.Message) (string, error) {
	name, origin := m.Key, "key"
	switch {
	case r.kind == actors.Named || r.kind == actors.Pooled:
		return r.Actor, nil
	case r.Name != "":
		return r.Name, nil
	case r.NameHeader != "":
		name, origin = m.Headers[r.NameHeader], "header "+r.NameHeader
	case r.NameField != "":
		name, origin = fieldOf(m.Body, r.NameField), "text or number in field "+r.NameField
	}
	if len(name) == 0 {
		return "", fmt.Errorf("the message has no %s, which names the actor", origin)
	}
	return string(name), nil
}

// fieldOf returns a string or a number of a JSON object, and nil for anything else.
func fieldOf(body []byte, name string) []byte {
	var fields map[string]json.RawMessage
	if json.Unmarshal(body, &fields) != nil {
		return nil
	}
	var text string
	if json.Unmarshal(fields[name], &text) == nil {
		return []byte(text)
	}
	var number json.Number
	_ = json.Unmarshal(fields[name], &number) // it stays empty
	return []byte(number)
}
