package wire

import (
	"bytes"
	"encoding/binary"

	"yr/pkg/yr"
)

// The frames with which a session calls actors. They carry the request and the response of the HTTP route.

const (
	// MaxActorCalls is the number of a session's calls of actors that may wait for their replies.
	MaxActorCalls = 1024
	// actorReplyPart is the size in bytes at which a reply continues in the next frame.
	actorReplyPart = 1 << 20
)

const (
	// Withdrawn is a flag of an empty ACTOR_CALL: nobody waits for the call with that corr any more.
	Withdrawn = 1 << 0
	// Continued is a flag of ACTOR_REPLY: the reply has a further frame.
	Continued = 1 << 0
)

// ActorRequest is the body of an ACTOR_CALL.
type ActorRequest struct {
	Target      string // the path and the query
	Tenant      string // in which the names are meant
	Traceparent string
	Payload     []byte
}

// DecodeActorCall reads the body of an ACTOR_CALL. The result shares no memory with it.
func DecodeActorCall(body []byte) (ActorRequest, error) {
	const fields = 4
	parts := bytes.SplitN(body, []byte{'\n'}, fields)
	if len(parts) < fields {
		return ActorRequest{}, yr.E("actor call", yr.FrameMalformed, "it does not begin with three lines")
	}
	return ActorRequest{string(parts[0]), string(parts[1]), string(parts[2]), bytes.Clone(parts[3])}, nil
}

// AppendActorReply appends the frames of a reply. The last one ends with the HTTP status.
func AppendActorReply(dst []byte, corr uint64, status int, body []byte) []byte {
	for ; len(body) > actorReplyPart; body = body[actorReplyPart:] {
		dst = AppendBytes(dst, ActorReply, Continued, corr, body[:actorReplyPart])
	}
	dst, at := begin(dst, ActorReply, 0, corr)
	return finish(binary.LittleEndian.AppendUint16(append(dst, body...), uint16(status)), at) //nolint:gosec // 3 digits
}
