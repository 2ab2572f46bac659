package wire

import "yr/pkg/yr"

// Streams: endpoints are opened under a number of the session's choice, producers send
// blocks of elements within what they were granted, consumers are told where in shared
// memory the next elements lie. pkg/wire/PROTOCOL.md has the layout.

// The frames of streams.
const (
	StreamOpen     Type = 80 // > open a producer or a consumer; answered by STREAM_DONE
	StreamDone     Type = 81 // < how a question ended
	StreamSend     Type = 82 // > elements; corr is the producer's position before them
	StreamGrant    Type = 83 // < how far a producer's elements were taken, and how far it may go
	StreamWait     Type = 84 // > answer when there is room, or everything was taken
	StreamReceive  Type = 85 // > answer when elements are there
	StreamElements Type = 86 // < where they are
	StreamAck      Type = 87 // > a consumer needs elements no longer
	StreamClose    Type = 88 // > an endpoint ends; answered by STREAM_DONE
	StreamAsk      Type = 89 // > a question about a stream by name; answered by STREAM_DONE
	StreamLost     Type = 90 // < an endpoint is gone, and why
	StreamBlocks   Type = 91 // between nodes: elements themselves, in place of STREAM_ELEMENTS
	StreamPart     Type = 92 // between nodes: the first part of the next frame's blocks, which are too many for it
)

// Flags of frames of streams.
const (
	StreamPlaced = 1 << 0 // STREAM_SEND: one element, by its place
	StreamLeft   = 1 << 0 // STREAM_CLOSE: nobody asked for it, the endpoint was forgotten or its process went
)

// MaxStreamName is the longest name of a stream or subscription, in bytes.
const MaxStreamName = 1024

// Endpoint is a producer or consumer as STREAM_OPEN asks for it.
type Endpoint struct {
	Number    uint32
	Consumer  bool
	CleanUp   bool   // producers: the stream goes when its last endpoint has closed
	Encrypt   bool   // producers: between nodes, which always encrypt if they have certificates
	Durable   bool   // producers: elements are on disk before they are taken; consumers: Persistent if that is so
	Resumed   bool   // between nodes: opened again after a failover
	Kind      uint8  // producers: stream mode; consumers: subscription type
	Retain    uint32 // producers: consumers that must have come before anything is given up
	Page, Max uint64 // producers: bytes
	Reserve   uint64
	Position  uint64 // Resumed consumers: the last id that is not needed any more
	Stream    []byte
	Name      []byte // consumers: of the subscription
	Tail      []byte

	Replicated bool // producers: elements are on a majority of the masters before they are taken
	Persistent bool // consumers: the subscription outlives their close

	// Between nodes, for replicated streams only:
	ID     uint64 // identifies the endpoint across failovers; never 0
	Extent uint64 // Resumed: a producer's limit, or the ID of the last element that a consumer was sent
}

const (
	endpointHead = 52
	// kindOption stands for Replicated or Persistent. It is part of the kind, because nodes before 0.4 refuse an
	// unknown kind and ignore an unknown flag.
	kindOption = 1 << 7
)

// AppendStreamOpen appends a STREAM_OPEN frame.
func AppendStreamOpen(dst []byte, corr uint64, e *Endpoint) []byte {
	dst, at := begin(dst, StreamOpen, 0, corr)
	dst = le.AppendUint32(dst, e.Number)
	kind := e.Kind | kindOption*bits(e.Replicated || e.Persistent)
	dst = append(dst, bits(e.Consumer), bits(e.CleanUp, e.Encrypt, e.Durable, e.Resumed, e.ID != 0), kind, 0)
	dst = le.AppendUint32(dst, e.Retain)
	dst = le.AppendUint32(dst, 0)
	for _, n := range [...]uint64{e.Page, e.Max, e.Reserve, e.Position} {
		dst = le.AppendUint64(dst, n)
	}
	dst = le.AppendUint16(dst, uint16(len(e.Stream))) //nolint:gosec // bounded by MaxStreamName
	dst = le.AppendUint16(dst, uint16(len(e.Name)))   //nolint:gosec // the same
	dst = append(append(dst, e.Stream...), e.Name...)
	if e.ID != 0 {
		dst = le.AppendUint64(le.AppendUint64(dst, e.ID), e.Extent)
	}
	return finish(append(dst, e.Tail...), at)
}

// bits packs up to eight flags, the first one lowest.
func bits(flags ...bool) (b byte) {
	for i, f := range flags {
		if f {
			b |= 1 << i
		}
	}
	return b
}

// DecodeStreamOpen reads the body of a STREAM_OPEN frame.
func DecodeStreamOpen(b []byte) (e Endpoint, err error) {
	if len(b) < endpointHead {
		return e, malformed("a STREAM_OPEN is cut short: %d bytes, want at least %d", len(b), endpointHead)
	}
	flags := b[5]
	e = Endpoint{
		Number: le.Uint32(b), Consumer: b[4]&1 != 0, Kind: b[6] &^ kindOption, Retain: le.Uint32(b[8:]),
		CleanUp: flags&1 != 0, Encrypt: flags&2 != 0, Durable: flags&4 != 0, Resumed: flags&8 != 0,
		Page: le.Uint64(b[16:]), Max: le.Uint64(b[24:]), Reserve: le.Uint64(b[32:]), Position: le.Uint64(b[40:]),
	}
	if b[6]&kindOption != 0 {
		e.Replicated, e.Persistent = !e.Consumer, e.Consumer
	}
	nstream, nname := int(le.Uint16(b[48:])), int(le.Uint16(b[50:]))
	b = b[endpointHead:]
	if len(b) < nstream+nname {
		return e, malformed("the names in a STREAM_OPEN are cut short")
	}
	e.Stream, e.Name, e.Tail = b[:nstream:nstream], b[nstream:nstream+nname:nstream+nname], b[nstream+nname:]
	if flags&16 != 0 {
		if len(e.Tail) < 16 || le.Uint64(e.Tail) == 0 {
			return e, malformed("the endpoint's ID in a STREAM_OPEN is missing")
		}
		e.ID, e.Extent, e.Tail = le.Uint64(e.Tail), le.Uint64(e.Tail[8:]), e.Tail[16:]
	}
	return e, nil
}

// AppendStreamDone appends a STREAM_DONE frame: an error, or the number asked for.
func AppendStreamDone(dst []byte, corr, number uint64, err error) []byte {
	dst, at := begin(dst, StreamDone, 0, corr)
	s := StatusOf(err)
	dst = le.AppendUint32(dst, uint32(s.GetCode())) //nolint:gosec // two's complement on purpose
	dst = le.AppendUint64(dst, number)
	return finish(append(dst, s.GetMessage()...), at)
}

// DecodeStreamDone reads the body of a STREAM_DONE frame. An error may come with a number.
func DecodeStreamDone(b []byte) (number uint64, err error) {
	if len(b) < 12 {
		return 0, malformed("a STREAM_DONE has at least 12 bytes, not %d", len(b))
	}
	number = le.Uint64(b[4:])
	if code := yr.Code(le.Uint32(b)); code != yr.OK { //nolint:gosec // two's complement on purpose
		return number, Remote(code, string(b[12:]))
	}
	return number, nil
}

// Block is elements of one producer as they travel and as they lie in memory:
// u32 count, u32 bytes of all elements, a u32 size for each, then the elements.
type Block []byte

// BlockHead is how many bytes of a block come before the sizes of its elements.
const BlockHead = 8

// Len is the number of elements.
func (b Block) Len() int { return int(le.Uint32(b)) }

// Weight is what the elements count in the credit of their producer and the size of
// their stream: their bytes, and 4 for each.
func (b Block) Weight() uint64 { return uint64(le.Uint32(b[4:])) + 4*uint64(le.Uint32(b)) }

// NextBlock splits the first block off b, after checking every size in it.
//
// hot: once per block, with a look at each element's size.
func NextBlock(b []byte) (block Block, rest []byte, err error) {
	if len(b) < BlockHead {
		return nil, nil, malformed("a block of elements is cut short: %d bytes", len(b))
	}
	count, size := uint64(le.Uint32(b)), uint64(le.Uint32(b[4:]))
	end := BlockHead + 4*count + size
	if count == 0 || uint64(len(b)) < end {
		return nil, nil, malformed("a block of %d elements with %d bytes is cut short at %d bytes", count, size, len(b))
	}
	sum := uint64(0)
	for sizes := b[BlockHead : BlockHead+4*count]; len(sizes) >= 4; sizes = sizes[4:] {
		n := le.Uint32(sizes)
		if n == 0 {
			return nil, nil, malformed("an element has at least one byte")
		}
		sum += uint64(n)
	}
	if sum != size {
		return nil, nil, malformed("the elements of a block have %d bytes, not %d as it says", sum, size)
	}
	return Block(b[:end:end]), b[end:], nil
}

// Each calls f for every element of a block that NextBlock returned.
//
// hot: once per element.
func (b Block) Each(f func(i int, element []byte) bool) {
	count := b.Len()
	sizes, data := b[BlockHead:BlockHead+4*count], b[BlockHead+4*count:]
	for i := range count {
		n := int(le.Uint32(sizes[4*i:]))
		if !f(i, data[:n:n]) {
			return
		}
		data = data[n:]
	}
}

// AppendBlock appends a block of elements.
func AppendBlock(dst []byte, elements ...[]byte) []byte {
	size := 0
	for _, e := range elements {
		size += len(e)
	}
	dst = le.AppendUint32(dst, uint32(len(elements))) //nolint:gosec // bounded by MaxBody
	dst = le.AppendUint32(dst, uint32(size))
	for _, e := range elements {
		dst = le.AppendUint32(dst, uint32(len(e))) //nolint:gosec // the same
	}
	for _, e := range elements {
		dst = append(dst, e...)
	}
	return dst
}

// AppendStreamSend appends a STREAM_SEND frame with a block, which may come in pieces.
func AppendStreamSend(dst []byte, number uint32, position uint64, block ...[]byte) []byte {
	dst, at := begin(dst, StreamSend, 0, position)
	dst = le.AppendUint32(dst, number)
	for _, piece := range block {
		dst = append(dst, piece...)
	}
	return finish(dst, at)
}

// AppendStreamPlaced appends a STREAM_SEND frame with one element by its place.
func AppendStreamPlaced(dst []byte, number uint32, position uint64, p yr.Place) []byte {
	dst, at := begin(dst, StreamSend, StreamPlaced, position)
	return finish(AppendPlace(le.AppendUint32(dst, number), p), at)
}

// DecodeStreamSend reads the body of a STREAM_SEND frame: a block that is not checked
// yet, or with the flag StreamPlaced a place.
//
// hot: once per block.
func DecodeStreamSend(flags uint8, b []byte) (number uint32, block []byte, p yr.Place, err error) {
	if flags&StreamPlaced != 0 {
		if len(b) < 4+placeLen {
			return 0, nil, p, malformed("a STREAM_SEND with a place is cut short: %d bytes", len(b))
		}
		return le.Uint32(b), nil, DecodePlace(b[4:]), nil
	}
	if len(b) < 4+BlockHead {
		return 0, nil, p, malformed("a STREAM_SEND is cut short: %d bytes", len(b))
	}
	return le.Uint32(b), b[4:], p, nil
}

// Grant is what a producer is told: up to which position its elements are part of the
// stream, up to where it may go, and how many of them were dropped because the stream had
// no subscription.
type Grant struct {
	Number                uint32
	Taken, Limit, Dropped uint64
}

// AppendStreamGrant appends a STREAM_GRANT frame.
func AppendStreamGrant(dst []byte, g Grant) []byte {
	if g.Dropped == 0 {
		return AppendStreamNumbers(dst, StreamGrant, 0, g.Number, g.Taken, g.Limit)
	}
	return AppendStreamNumbers(dst, StreamGrant, 0, g.Number, g.Taken, g.Limit, g.Dropped)
}

// DecodeStreamGrant reads the body of a STREAM_GRANT frame.
func DecodeStreamGrant(b []byte) (g Grant, err error) {
	if g.Number, err = DecodeStreamNumbers(b, &g.Taken, &g.Limit); err == nil && len(b) >= 4+3*8 {
		g.Dropped = le.Uint64(b[4+2*8:])
	}
	return g, err
}

// AppendStreamNumbers appends a frame whose body is an endpoint's number and some more,
// such as STREAM_ACK (id).
func AppendStreamNumbers(dst []byte, t Type, corr uint64, number uint32, more ...uint64) []byte {
	dst, at := begin(dst, t, 0, corr)
	dst = le.AppendUint32(dst, number)
	for _, n := range more {
		dst = le.AppendUint64(dst, n)
	}
	return finish(dst, at)
}

// AppendStreamClose appends a STREAM_CLOSE frame.
func AppendStreamClose(dst []byte, corr uint64, number uint32, left bool) []byte {
	dst, at := begin(dst, StreamClose, bits(left), corr)
	return finish(le.AppendUint32(dst, number), at)
}

// DecodeStreamNumbers reads what AppendStreamNumbers appends.
func DecodeStreamNumbers(b []byte, more ...*uint64) (number uint32, err error) {
	if len(b) < 4+8*len(more) {
		return 0, malformed("a frame of a stream has %d bytes, want %d", len(b), 4+8*len(more))
	}
	for i, n := range more {
		*n = le.Uint64(b[4+8*i:])
	}
	return le.Uint32(b), nil
}

// What a STREAM_WAIT waits for.
const (
	WaitRoom  = 1 // the producer may send up to Position
	WaitTaken = 2 // everything up to Position was taken
)

// Wait is a producer's question.
type Wait struct {
	Number   uint32
	What     uint8
	Timeout  uint32 // ms; 0: answer at once
	Position uint64
}

// AppendStreamWait appends a STREAM_WAIT frame.
func AppendStreamWait(dst []byte, corr uint64, w Wait) []byte {
	dst, at := begin(dst, StreamWait, 0, corr)
	dst = append(le.AppendUint32(dst, w.Number), w.What, 0, 0, 0)
	return finish(le.AppendUint64(le.AppendUint32(dst, w.Timeout), w.Position), at)
}

// DecodeStreamWait reads the body of a STREAM_WAIT frame.
func DecodeStreamWait(b []byte) (w Wait, err error) {
	if len(b) < 20 {
		return w, malformed("a STREAM_WAIT has 20 bytes, not %d", len(b))
	}
	return Wait{Number: le.Uint32(b), What: b[4], Timeout: le.Uint32(b[8:]), Position: le.Uint64(b[12:])}, nil
}

// Receive is a consumer's question: answer when Least more elements are there, or
// after Timeout ms, with what there is, up to about Most.
type Receive struct {
	Number, Least, Most, Timeout uint32
}

// AppendStreamReceive appends a STREAM_RECEIVE frame.
func AppendStreamReceive(dst []byte, corr uint64, r Receive) []byte {
	dst, at := begin(dst, StreamReceive, 0, corr)
	for _, n := range [...]uint32{r.Number, r.Least, r.Most, r.Timeout} {
		dst = le.AppendUint32(dst, n)
	}
	return finish(dst, at)
}

// DecodeStreamReceive reads the body of a STREAM_RECEIVE frame.
func DecodeStreamReceive(b []byte) (r Receive, err error) {
	if len(b) < 16 {
		return r, malformed("a STREAM_RECEIVE has 16 bytes, not %d", len(b))
	}
	return Receive{le.Uint32(b), le.Uint32(b[4:]), le.Uint32(b[8:]), le.Uint32(b[12:])}, nil
}

// Range is where consecutive elements lie in shared memory: blocks, one behind the
// other, or a single element.
type Range struct {
	Place  yr.Place
	Count  uint32
	Single bool // the place is the element, without a block around it
}

// Elements is the answer to a STREAM_RECEIVE. A range may begin with elements that the
// consumer has had: it knows the id that it expects next.
type Elements struct {
	First  uint64 // id of the first element of the first range
	Last   uint64 // id of the newest element of the stream
	Ranges []Range
}

const rangeLen = placeLen + 8

// AppendStreamElements appends a STREAM_ELEMENTS frame.
//
// hot: once per answer.
func AppendStreamElements(dst []byte, corr uint64, e *Elements) []byte {
	dst, at := begin(dst, StreamElements, 0, corr)
	dst = le.AppendUint64(le.AppendUint64(dst, e.First), e.Last)
	dst = le.AppendUint32(dst, uint32(len(e.Ranges))) //nolint:gosec // bounded by what one answer holds
	for _, r := range e.Ranges {
		dst = le.AppendUint32(AppendPlace(dst, r.Place), r.Count)
		dst = append(dst, bits(r.Single), 0, 0, 0)
	}
	return finish(dst, at)
}

// DecodeStreamElements reads the body of a STREAM_ELEMENTS frame.
func DecodeStreamElements(b []byte) (e Elements, err error) {
	if len(b) < 20 {
		return e, malformed("a STREAM_ELEMENTS has at least 20 bytes, not %d", len(b))
	}
	e.First, e.Last = le.Uint64(b), le.Uint64(b[8:])
	n := int(le.Uint32(b[16:]))
	if b = b[20:]; len(b) < n*rangeLen {
		return e, malformed("a list of %d ranges is cut short at %d bytes", n, len(b))
	}
	e.Ranges = make([]Range, n)
	for i := range e.Ranges {
		r := b[i*rangeLen:]
		e.Ranges[i] = Range{Place: DecodePlace(r), Count: le.Uint32(r[placeLen:]), Single: r[placeLen+4]&1 != 0}
	}
	return e, nil
}

// AppendStreamBlocks appends a STREAM_BLOCKS frame: the ids of STREAM_ELEMENTS, then blocks.
func AppendStreamBlocks(dst []byte, corr, first, last uint64, blocks []byte) []byte {
	dst, at := begin(dst, StreamBlocks, 0, corr)
	dst = le.AppendUint64(le.AppendUint64(dst, first), last)
	return finish(append(dst, blocks...), at)
}

// DecodeStreamBlocks reads the body of a STREAM_BLOCKS frame; the blocks are not checked yet.
func DecodeStreamBlocks(b []byte) (first, last uint64, blocks []byte, err error) {
	if len(b) < 16 {
		return 0, 0, nil, malformed("a STREAM_BLOCKS has at least 16 bytes, not %d", len(b))
	}
	return le.Uint64(b), le.Uint64(b[8:]), b[16:], nil
}

// What a STREAM_ASK asks.
const (
	AskDelete      = 1
	AskProducers   = 2 // on how many nodes there are producers
	AskConsumers   = 3 // how many consumers there are
	AskUnsubscribe = 4 // delete a subscription, whose name precedes the tail
	AskLag         = 5 // how many elements a subscription has not acknowledged; its name precedes the tail
	AskID          = 6 // the number that distinguishes the stream from earlier ones of its name
)

// NamesSubscription reports whether a STREAM_ASK has the name of a subscription.
func NamesSubscription(what uint8) bool { return what == AskUnsubscribe || what == AskLag }

// AppendSubscription appends the name of a subscription; see NamesSubscription.
func AppendSubscription(dst []byte, name string) []byte {
	return append(le.AppendUint32(dst, uint32(len(name))), name...) //nolint:gosec // bounded by MaxBody
}

// DecodeSubscription reads what AppendSubscription appends.
func DecodeSubscription(b []byte) (name string, rest []byte, err error) {
	if len(b) < 4 || len(b)-4 < int(le.Uint32(b)) {
		return "", nil, malformed("the subscription in a STREAM_ASK is cut short")
	}
	end := 4 + int(le.Uint32(b))
	return string(b[4:end]), b[end:], nil
}

// AppendStreamAsk appends a STREAM_ASK frame.
func AppendStreamAsk(dst []byte, corr uint64, what uint8, stream, tail []byte) []byte {
	dst, at := begin(dst, StreamAsk, 0, corr)
	dst = le.AppendUint16(append(dst, what, 0), uint16(len(stream))) //nolint:gosec // bounded by MaxStreamName
	return finish(append(append(dst, stream...), tail...), at)
}

// DecodeStreamAsk reads the body of a STREAM_ASK frame.
func DecodeStreamAsk(b []byte) (what uint8, stream, tail []byte, err error) {
	if len(b) < 4 {
		return 0, nil, nil, malformed("a STREAM_ASK has at least 4 bytes, not %d", len(b))
	}
	n := int(le.Uint16(b[2:]))
	if len(b) < 4+n {
		return 0, nil, nil, malformed("the name in a STREAM_ASK is cut short")
	}
	return b[0], b[4 : 4+n : 4+n], b[4+n:], nil
}

// AppendStreamLost appends a STREAM_LOST frame.
func AppendStreamLost(dst []byte, number uint32, err error) []byte {
	dst, at := begin(dst, StreamLost, 0, 0)
	s := StatusOf(err)
	dst = le.AppendUint32(le.AppendUint32(dst, number), uint32(s.GetCode())) //nolint:gosec // two's complement on purpose
	return finish(append(dst, s.GetMessage()...), at)
}

// DecodeStreamLost reads the body of a STREAM_LOST frame.
func DecodeStreamLost(b []byte) (number uint32, cause error, err error) {
	if len(b) < 8 {
		return 0, nil, malformed("a STREAM_LOST has at least 8 bytes, not %d", len(b))
	}
	return le.Uint32(b), Remote(yr.Code(le.Uint32(b[4:])), string(b[8:])), nil //nolint:gosec // two's complement on purpose
}

// Remote is an error that another process reported: its code, and its text as it came.
func Remote(code yr.Code, text string) error { return &yr.Error{Op: text, Code: code} }
