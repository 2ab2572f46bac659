package actors

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"
	"google.golang.org/protobuf/types/known/anypb"

	"yr/pkg/durable"
	"yr/pkg/yr"
	"yr/workloads/actors"
)

// Converts protobuf values to and from JSON. A value names its type in "@type". It has its fields if the type's descriptor was
// uploaded, and "@bytes" otherwise.

const (
	setsPrefix   = "actors/schema/sets/"  // a FileDescriptorSet, by its digest
	namesPrefix  = "actors/schema/names/" // the key of the newest set that has a message
	urlPrefix    = "type.googleapis.com/"
	notedType    = "yr.Noted"
	storeTimeout = 10 * time.Second
)

type schema struct {
	records durable.Store
	sets    sync.Map // resolvers, by key
}

type resolver interface {
	protoregistry.MessageTypeResolver
	protoregistry.ExtensionTypeResolver
}

type opaque struct {
	Type  string `json:"@type"`
	Bytes []byte `json:"@bytes"`
}

// noted is a JSON value with notes about its Python types. yr.actors sends this form, and requests it with ?noted.
type noted struct {
	Type    string          `json:"@type"`
	Value   json.RawMessage `json:"value"`
	Notes   json.RawMessage `json:"notes,omitempty"`
	Changed bool            `json:"changed"` // only in responses
}

func parseSet(raw []byte) (_ resolver, names []string, _ error) {
	var set descriptorpb.FileDescriptorSet
	var files *protoregistry.Files
	err := proto.Unmarshal(raw, &set)
	if err == nil {
		files, err = protodesc.NewFiles(&set)
	}
	if err != nil {
		return nil, nil, invalid("this is not what `protoc --include_imports -o FILE` writes: %v", err)
	}
	var collect func(scope string, messages []*descriptorpb.DescriptorProto)
	collect = func(scope string, messages []*descriptorpb.DescriptorProto) {
		for _, m := range messages {
			name := strings.TrimPrefix(scope+"."+m.GetName(), ".")
			names = append(names, name)
			collect(name, m.NestedType)
		}
	}
	for _, file := range set.File {
		collect(file.GetPackage(), file.MessageType)
	}
	return dynamicpb.NewTypes(files), names, nil
}

func (s *schema) add(ctx context.Context, raw []byte) ([]string, error) {
	_, names, err := parseSet(raw)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	key := fmt.Sprintf("%s%x", setsPrefix, sha256.Sum256(raw))
	writes := []durable.Write{{Key: key, Value: raw}}
	for _, name := range names {
		writes = append(writes, durable.Write{Key: namesPrefix + name, Value: []byte(key)})
	}
	_, err = s.records.Apply(ctx, durable.Txn{Do: writes})
	return names, err
}

// resolverFor returns the resolver for a type: its uploaded descriptor set, or else the global registry.
func (s *schema) resolverFor(ctx context.Context, typeURL string) (resolver, error) {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	name, ok, err := s.records.Get(ctx, namesPrefix+typeURL[strings.LastIndex(typeURL, "/")+1:])
	if !ok {
		return protoregistry.GlobalTypes, err // has the well-known types
	}
	if known, ok := s.sets.Load(string(name.Value)); ok {
		return known.(resolver), nil
	}
	set, _, err := s.records.Get(ctx, string(name.Value))
	if err != nil {
		return nil, err
	}
	types, _, err := parseSet(set.Value)
	if err == nil {
		s.sets.Store(set.Key, types)
	}
	return types, err
}

func (s *schema) value(ctx context.Context, body []byte) (v actors.Value, _ error) {
	if len(bytes.TrimSpace(body)) == 0 {
		return v, nil
	}
	if !json.Valid(body) || !utf8.Valid(body) {
		return v, invalid("the body is not JSON in UTF-8: %.40q", body)
	}
	var o opaque
	if typed := bytes.Contains(body, []byte(`"@type"`)) && json.Unmarshal(body, &o) == nil && o.Type != ""; !typed {
		return actors.Value{Type: actors.JSON, Data: body}, nil
	}
	if o.Type == notedType {
		var n noted
		err := json.Unmarshal(body, &n)
		return actors.Value{Type: actors.JSON, Data: n.Value, Notes: n.Notes}, yr.Wrap("request", yr.ParamInvalid, err)
	}
	if !strings.Contains(o.Type, "/") {
		o.Type = urlPrefix + o.Type
	}
	if o.Bytes != nil {
		return actors.Value{Type: o.Type, Data: o.Bytes}, nil
	}
	types, err := s.resolverFor(ctx, o.Type)
	if err != nil {
		return v, err
	}
	var packed anypb.Any
	if err := (protojson.UnmarshalOptions{Resolver: types}).Unmarshal(body, &packed); err != nil {
		return v, invalid("the body is no message of a known type (%.200s); `yr actors schema` makes types known", err)
	}
	return actors.Value{Type: o.Type, Data: packed.Value}, nil
}

func (s *schema) json(ctx context.Context, v actors.Value) json.RawMessage {
	switch {
	case v.Type == "", v.Type == actors.Nothing:
		return nil
	case v.Type == actors.JSON && json.Valid(v.Data):
		return v.Data
	}
	if types, err := s.resolverFor(ctx, v.Type); err == nil {
		if text, err := (protojson.MarshalOptions{Resolver: types, EmitDefaultValues: true}).Marshal(&anypb.Any{TypeUrl: v.Type, Value: v.Data}); err == nil {
			return text
		}
	}
	text, _ := json.Marshal(opaque{v.Type, append([]byte{}, v.Data...)})
	return text
}
