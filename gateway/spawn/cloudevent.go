package spawn

import (
	"errors"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	pb "yr/gateway/spawn/spawnpb"
	"yr/workloads/actors"
)

// The fields of io.cloudevents.v1.CloudEvent that carry its data. Spawn's activators expect an Any in binaryData.
const binaryData, textData, protoData = 6, 7, 8

var errNoCloudEvent = errors.New("the body is no CloudEvent in protobuf whose data is a google.protobuf.Any")

// DecodeCloudEvent returns the payload of a message in the format of Spawn's activators.
func DecodeCloudEvent(body []byte) (actors.Value, error) {
	if len(body) == 0 {
		return actors.Value{}, errNoCloudEvent
	}
	value := actors.Value{Type: actors.Nothing}
	for len(body) > 0 {
		number, kind, size := protowire.ConsumeField(body)
		if size < 0 || kind != protowire.BytesType || number == textData {
			return value, errNoCloudEvent
		}
		if number == binaryData || number == protoData {
			data, _ := protowire.ConsumeBytes(body[protowire.SizeTag(number):])
			packed := new(pb.Packed)
			if proto.Unmarshal(data, packed) != nil || packed.GetType() == "" {
				return value, errNoCloudEvent
			}
			value = unpack(packed, nil)
		}
		body = body[size:]
	}
	return value, nil
}
