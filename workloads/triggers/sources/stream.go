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

type stream struct {
	client             *datasystem.Client
	consumer           *datasystem.Consumer
	name, subscription string

	position   Position // after the last acknowledged element
	identified bool     // position.Log is the ID of the open stream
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

// identify forgets the position in an earlier stream of this name. It runs when there are elements, because a stream
// that only has a consumer is replaced by its first producer.
func (s *stream) identify(ctx context.Context) error {
	if s.identified {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), requestTimeout)
	defer cancel()
	id, err := s.client.StreamID(ctx, s.name)
	if log := strconv.FormatUint(id, 16); err == nil && log != s.position.Log {
		s.position = Position{Log: log}
	}
	s.identified = err == nil
	return err
}

func (s *stream) Receive(ctx context.Context, most int) (messages []Message, _ error) {
	elements, err := s.consumer.Receive(ctx, 1, most)
	switch {
	case errors.Is(err, yr.StreamDamaged):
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
	for _, e := range elements {
		next := int64(e.ID) + 1 //nolint:gosec // a count
		messages = append(messages, Message{
			Body: e.Data, Label: fmt.Sprint(s.name, "/", e.ID), Partition: s.partition(), tag: e.ID,
			After: Position{Log: s.position.Log, Next: max(next, s.position.Next)}, OnlyPosition: next <= s.position.Next,
		})
	}
	return messages, nil
}

func (s *stream) Ack(stored []Message) error {
	last := stored[len(stored)-1]
	if last.Lost != "" {
		return nil
	}
	s.position = last.After
	return s.consumer.Ack(last.tag)
}

func (s *stream) Lag(ctx context.Context) (int64, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	lag, err := s.client.SubscriptionLag(ctx, s.name, s.subscription)
	return int64(lag), err //nolint:gosec // a count
}

func (s *stream) Close() { _ = s.consumer.Close() } // the subscription stays in any case
