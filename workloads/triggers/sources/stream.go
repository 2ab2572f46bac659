package sources

// A stream of yr, through a persistent subscription. The stream delivers recently acknowledged elements again after
// a crash, and the stored position drops those.

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"yr/pkg/yr"
	"yr/sdk/go/datasystem"
)

const firstElement = 1 // the ID of a stream's first element

type stream struct {
	client             *datasystem.Client
	consumer           *datasystem.Consumer
	name, subscription string

	// position is after the last acknowledged element. Its Log is empty until the trigger has stored that it has
	// subscribed, and its Next is 0 while the trigger does not know where its subscription begins.
	position   Position
	identified bool // position.Log is the ID of the open stream
	damaged    bool // the stream has reported lost elements, and has delivered none since
}

func openStream(ctx context.Context, o Options) (Source, error) {
	client, err := o.Streams(ctx)
	if err != nil {
		return nil, err
	}
	s := &stream{client: client, name: o.Stream, subscription: o.Consumer}
	s.position = o.Positions[s.partition()]
	if s.consumer, err = client.PersistentConsumer(ctx, o.Stream, o.Consumer); err != nil {
		return nil, err
	}
	return s, nil
}

func (s *stream) partition() string { return "stream/" + s.name }

func (s *stream) logID(ctx context.Context) (string, error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), requestTimeout)
	defer cancel()
	id, err := s.client.StreamID(ctx, s.name)
	return strconv.FormatUint(id, 16), err
}

// identify replaces the position in an earlier stream of this name with the start of the present one. It runs when
// there are elements, because a stream that only has a consumer is replaced by its first producer.
func (s *stream) identify(ctx context.Context) error {
	if s.identified {
		return nil
	}
	log, err := s.logID(ctx)
	if err == nil && log != s.position.Log {
		s.position = Position{Log: log, Next: firstElement}
	}
	s.identified = err == nil
	return err
}

func (s *stream) Receive(ctx context.Context, most int) (messages []Message, _ error) {
	if s.position.Log == "" {
		log, err := s.logID(ctx)
		return []Message{{Partition: s.partition(), After: Position{Log: log}, OnlyPosition: true}}, err
	}
	elements, err := s.consumer.Receive(ctx, 1, most)
	switch {
	case errors.Is(err, yr.StreamDamaged):
		s.damaged = true
		return []Message{{Label: s.name, Lost: yr.Reason(err)}}, nil
	case err != nil:
		return nil, err
	case len(elements) == 0:
		<-ctx.Done() // the daemon counts whole milliseconds
		return nil, nil
	}
	if err := s.identify(ctx); err != nil {
		return nil, err
	}
	expected, first := s.position.Next, int64(elements[0].ID) //nolint:gosec // a count
	if expected > 0 && first > expected && !s.damaged {
		messages = append(messages, Message{
			Label: fmt.Sprint(s.name, "/", expected), Partition: s.partition(), After: Position{Log: s.position.Log, Next: first},
			Lost: fmt.Sprintf("the stream freed its elements %d to %d while the trigger had no subscription", expected, first-1),
		})
	}
	s.damaged = false
	for _, e := range elements {
		next := int64(e.ID) + 1 //nolint:gosec // a count
		messages = append(messages, Message{
			Body: e.Data, Label: fmt.Sprint(s.name, "/", e.ID), Partition: s.partition(), tag: e.ID,
			After: Position{Log: s.position.Log, Next: max(next, s.position.Next)}, OnlyPosition: next <= s.position.Next,
			StartsStream: e.ID == firstElement,
		})
	}
	return messages, nil
}

func (s *stream) Ack(stored []Message) error {
	last := stored[len(stored)-1]
	if last.Lost != "" {
		return nil
	}
	if s.position = last.After; last.tag < firstElement {
		return nil
	}
	return s.consumer.Ack(last.tag)
}

func (s *stream) Lag(ctx context.Context) (int64, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	lag, err := s.client.SubscriptionLag(ctx, s.name, s.subscription)
	if s.position.Log == "" {
		return -1, err // unknown until the trigger has stored that it has subscribed
	}
	return int64(lag), err //nolint:gosec // a count
}

func (s *stream) Close() { _ = s.consumer.Close() } // the subscription stays in any case
