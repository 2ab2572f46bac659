package spawn

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	pb "yr/gateway/spawn/spawnpb"
	"yr/pkg/yr"
	"yr/workloads/actors"
)

// Converts Spawn's messages to and from the types of workloads/actors. Every quirk of an SDK is here.

// How SDKs name themselves.
const (
	pythonSDK = "spawn-python-sdk"
	goSDK     = "spawn-go-sdk"
	javaSDKs  = "jvm-"
	rustSDK   = "spawn-rs"
)

const (
	jsonType = "type.googleapis.com/eigr.functions.protocol.JSONType"

	// Due times below relativeBelow are delays, which the Java SDKs send in place of a time.
	relativeBelow = 1e11
	longestMs     = 100 * 365 * 24 * 3600 * 1000
)

var (
	getters = []string{"get", "Get", "get_state", "getState", "GetState"}
	inits   = []string{"init", "Init", "setup", "Setup"}

	decoding = proto.UnmarshalOptions{DiscardUnknown: true}
)

func sdkOf(r *pb.Registration) string {
	if r.Sdk.GetLibrary() == rustSDK {
		return rustSDK
	}
	return r.Sdk.GetService()
}

// defaultPort is where an SDK listens unless it is told otherwise.
func defaultPort(sdk string) int {
	switch {
	case sdk == pythonSDK, strings.HasPrefix(sdk, javaSDKs):
		return 8091
	case sdk == rustSDK:
		return 8093
	}
	return 8090
}

// sendsTags is false for SDKs that never return tags.
func sendsTags(sdk string) bool {
	return sdk != pythonSDK && sdk != goSDK && !strings.HasPrefix(sdk, javaSDKs)
}

// topic prefixes a channel with its system, so that systems do not share channels.
func topic(system, channel string) string { return system + ":" + channel }

func millis(ms int64) time.Duration {
	return time.Duration(min(max(ms, 0), longestMs)) * time.Millisecond
}

func span(s *pb.Settings_Strategy, fallback time.Duration) time.Duration {
	if s.GetAfter() == nil {
		return fallback
	}
	return millis(s.After.Ms)
}

func unpack(p *pb.Packed, nothing *pb.Nothing) actors.Value {
	if p == nil && nothing != nil {
		return actors.Value{Type: actors.Nothing}
	}
	if p.GetType() == jsonType {
		if text := new(pb.Text); decoding.Unmarshal(p.Data, text) == nil {
			return actors.Value{Type: actors.JSON, Data: []byte(text.Text)}
		}
	}
	return actors.Value{Type: p.GetType(), Data: p.GetData()}
}

func pack(v actors.Value) (*pb.Packed, *pb.Nothing) {
	switch v.Type {
	case "":
		return nil, nil
	case actors.Nothing:
		return nil, &pb.Nothing{}
	case actors.JSON:
		data, _ := proto.Marshal(&pb.Text{Text: string(v.Data)}) // JSON is UTF-8
		return &pb.Packed{Type: jsonType, Data: data}, nil
	}
	return &pb.Packed{Type: v.Type, Data: v.Data}, nil
}

func typeOf(system, name string, d *pb.Definition) *actors.Type {
	s := d.GetSettings()
	t := &actors.Type{
		System: system, Name: name, Kind: actors.Named, Getters: getters, Durable: s.GetStateful(), Pool: int(s.GetMaxPool()),
		Snapshot: span(s.GetSnapshot(), 2*time.Second), Idle: span(s.GetDeactivate(), 10*time.Second),
		Initial: actors.State{Value: unpack(d.GetInitial().GetState(), nil), Tags: d.GetInitial().GetTags()},
		Timers:  map[string]time.Duration{}, Topics: map[string][]string{},
	}
	switch s.GetKind() {
	case pb.Settings_UNNAMED:
		t.Kind = actors.Unnamed
	case pb.Settings_POOLED:
		t.Kind = actors.Pooled
	}
	if t.Initial.Type == "" && s.GetStateType() != "" {
		t.Initial.Type = "type.googleapis.com/" + strings.TrimPrefix(s.StateType, ".")
	}
	if len(t.Initial.Tags) == 0 {
		t.Initial.Tags = d.GetExtras().GetTags()
	}
	for _, action := range d.GetActions() {
		t.Actions = append(t.Actions, action.Text)
		if t.Init == "" && slices.Contains(inits, action.Text) {
			t.Init = action.Text
		}
	}
	for _, timer := range d.GetTimers() {
		t.Actions = append(t.Actions, timer.Action.GetText())
		t.Timers[timer.Action.GetText()] = max(millis(int64(timer.Ms)), actors.MinPeriod)
	}
	for _, raw := range d.GetExtras().GetChannels() {
		c := channelOf(raw)
		name, action := topic(system, c.Topic), cmp.Or(c.Action, "receive")
		if c.Topic != "" && !slices.Contains(t.Topics[name], action) {
			t.Topics[name] = append(t.Topics[name], action)
		}
	}
	t.Sourceable = s.GetProjection().GetSourceable()
	t.Sources, t.Unsupported = sourcesOf(s)
	return t
}

// sourcesOf returns what feeds a projection, and says which of its settings have no effect.
func sourcesOf(s *pb.Settings) (sources []actors.Source, unsupported []string) {
	subjects := s.GetProjection().GetSubjects()
	if s.GetKind() != pb.Settings_PROJECTION {
		if len(subjects) > 0 {
			return nil, []string{"its subjects have no effect, because its kind is not PROJECTION"}
		}
		return nil, nil
	}
	unsupported = []string{
		"yr keeps no SQL table for a projection and answers no views; keep the results in its state",
		"yr replays nothing, so it gets only the states of actions that run after its registration",
	}
	if len(subjects) == 0 {
		unsupported = append(unsupported, "it gets no states, because its SDK has sent no subjects; yr reads no options of .proto files")
	}
	for _, subject := range subjects {
		source := actors.Source{Type: subject.Actor, After: subject.SourceAction, Action: string(subject.Action)}
		if !slices.Contains(sources, source) {
			sources = append(sources, source)
		}
		if subject.Start.GetSeconds() != 0 {
			unsupported = append(unsupported, fmt.Sprintf("the start_time of its subject %.40q has no effect", subject.Actor))
		}
	}
	return sources, unsupported
}

// channelOf decodes a channel, which is a message or a plain string, depending on the protocol version. A message's first byte
// would be a control character in a string.
func channelOf(raw []byte) *pb.Channel {
	if c := new(pb.Channel); len(raw) > 0 && (raw[0] == 0x0a || raw[0] == 0x12) && proto.Unmarshal(raw, c) == nil {
		return c
	}
	return &pb.Channel{Topic: string(raw)}
}

// messageOf converts a call. Missing parts of the actor's address come from fallback.
func messageOf(c *pb.Call, fallback yr.Actor) actors.Message {
	id := c.GetActor().GetId()
	m := actors.Message{
		To:    yr.Actor{System: cmp.Or(id.GetSystem(), c.GetSystem().GetText(), fallback.System), Name: cmp.Or(id.GetName(), fallback.Name)},
		Spawn: cmp.Or(c.GetParent(), id.GetParent()), Action: c.GetAction(), Payload: unpack(c.GetValue(), c.GetNothing()),
		Caller: yr.Actor{System: c.GetCaller().GetSystem(), Name: c.GetCaller().GetName()}, Metadata: c.GetMetadata(),
	}
	if m.Spawn == m.To.Name { // the Go SDK sends the actor's name as the parent
		m.Spawn = cmp.Or(id.GetParent(), m.Spawn)
	}
	if text := m.Metadata["request-timeout"]; text != "" {
		ms, _ := strconv.ParseInt(text, 10, 64)
		m.QueueTimeout = millis(ms)
	}
	if due := c.GetDueMs(); due >= relativeBelow {
		m.Due = time.UnixMilli(due)
	} else if due != 0 {
		m.Due = time.Now().Add(millis(due))
	}
	return m
}

func turnOf(t *actors.Turn) *pb.Turn {
	self := &pb.Id{Name: t.To.Name, System: t.To.System}
	if t.Type.Name != t.To.Name {
		self.Parent = t.Type.Name
	}
	turn := &pb.Turn{Actor: self, Action: t.Action, Context: &pb.Context{Self: self, Metadata: t.Metadata, Tags: t.State.Tags}}
	if t.Caller.Name != "" {
		turn.Caller = &pb.Id{Name: t.Caller.Name, System: t.Caller.System}
		turn.Context.Caller = turn.Caller
	}
	turn.Context.State, _ = pack(t.State.Value)
	turn.Value, turn.Nothing = pack(t.Payload)
	return turn
}

func outcomeOf(o *pb.Outcome, t *actors.Turn, sdk string) actors.Outcome {
	out := actors.Outcome{State: t.State, Result: unpack(o.Value, o.Nothing), Checkpoint: o.Checkpoint}
	if state := o.Context.GetState(); state.GetType() != "" {
		out.State.Value = unpack(state, nil)
	}
	if tags := o.Context.GetTags(); len(tags) > 0 || sendsTags(sdk) {
		out.State.Tags = tags
	}
	w := o.Workflow
	for _, effect := range w.GetEffects() {
		m := messageOf(effect.Call, yr.Actor{System: t.To.System})
		if own := m.Metadata; len(t.Metadata) > 0 {
			m.Metadata = maps.Clone(t.Metadata)
			maps.Copy(m.Metadata, own)
		}
		out.Effects = append(out.Effects, m)
	}
	if b := w.GetBroadcast(); b.GetTopic() != "" {
		out.Effects = append(out.Effects, actors.Message{Topic: topic(t.To.System, b.Topic), Action: b.Action, Payload: unpack(b.Value, b.Nothing), Caller: t.To})
	}
	hop, payload := w.GetPipe(), out.Result
	if hop == nil {
		hop, payload = w.GetForward(), t.Payload
	}
	if hop != nil {
		out.Next = &actors.Message{
			To: yr.Actor{System: t.To.System, Name: hop.Actor}, Spawn: hop.Parent, Action: hop.Action, Payload: payload,
			Caller: t.To, Metadata: t.Metadata, QueueTimeout: t.QueueTimeout,
		}
	}
	return out
}
