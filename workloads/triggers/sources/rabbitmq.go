package sources

// A RabbitMQ queue. The consumer is exclusive: while a paused owner still holds messages, its successor must not
// receive later ones.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"strings"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"yr/workloads/appspec"
)

const (
	defaultPrefetch = 250
	heartbeat       = 5 * time.Second // the broker drops a silent owner after two or three
)

type rabbitMQ struct {
	socket     net.Conn // closing it ends requests, which take no context
	connection *amqp.Connection
	channel    *amqp.Channel
	queue      string

	deliveries      <-chan amqp.Delivery
	closed          chan *amqp.Error // says why deliveries has ended
	received, acked uint64           // delivery tags, which count from 1
}

func connectRabbitMQ(ctx context.Context, s appspec.Source) (_ *rabbitMQ, err error) {
	r := &rabbitMQ{queue: s.Queue}
	config := amqp.Config{Heartbeat: heartbeat, Dial: func(network, address string) (_ net.Conn, err error) {
		if r.socket, err = new(net.Dialer).DialContext(ctx, network, address); err != nil {
			return nil, err
		}
		return r.socket, r.socket.SetDeadline(time.Now().Add(requestTimeout)) // the client clears it after its handshake
	}}
	if config.TLSClientConfig, err = tlsConfig(s); err != nil {
		return nil, err
	}
	u, _ := url.Parse(s.RabbitMQ) // the source has been checked
	switch {
	case s.User != "":
		config.SASL = []amqp.Authentication{&amqp.PlainAuth{Username: s.User, Password: s.Password}}
	case s.Certificate != "" && u.User == nil:
		config.SASL = []amqp.Authentication{&amqp.ExternalAuth{}}
	}
	if r.connection, err = amqp.DialConfig(s.RabbitMQ, config); err == nil {
		err = r.request(ctx, func() (err error) {
			if r.channel, err = r.connection.Channel(); err == nil {
				_, err = r.waiting()
			}
			return err
		})
	}
	if err != nil {
		if r.socket != nil {
			_ = r.socket.Close()
		}
		return nil, explainRabbitMQ(u.Host, s.Queue, err)
	}
	return r, nil
}

func explainRabbitMQ(host, queue string, err error) error {
	refusal, isRefusal := errors.AsType[*amqp.Error](err)
	switch {
	case errors.Is(err, amqp.ErrCredentials):
		return fmt.Errorf("the broker at %s refuses the user or the password; check both", host)
	case errors.Is(err, amqp.ErrVhost), isRefusal && refusal.Code == amqp.NotAllowed:
		return fmt.Errorf("the broker at %s refuses the virtual host; check the path of the URL, and the user's permissions", host)
	case isRefusal && refusal.Code == amqp.NotFound:
		return fmt.Errorf("the broker at %s has no queue %q; declare it first", host, queue)
	case isRefusal && refusal.Server:
		return fmt.Errorf("the broker at %s refuses queue %q: %w", host, queue, err)
	}
	return fmt.Errorf("no broker responds at %s; check the URL: %w", host, err)
}

// request calls f, and breaks the connection if the broker does not respond in time.
func (r *rabbitMQ) request(ctx context.Context, f func() error) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	defer context.AfterFunc(ctx, func() { _ = r.socket.Close() })()
	return f()
}

func (r *rabbitMQ) waiting() (int, error) {
	queue, err := r.channel.QueueDeclarePassive(r.queue, false, false, false, false, nil)
	return queue.Messages, err
}

func openRabbitMQ(ctx context.Context, o Options) (Source, error) {
	r, err := connectRabbitMQ(ctx, o.Source)
	if err != nil {
		return nil, err
	}
	r.closed = r.channel.NotifyClose(make(chan *amqp.Error, 1))
	err = r.request(ctx, func() (err error) {
		if err = r.channel.Qos(cmp.Or(o.Prefetch, defaultPrefetch), 0, false); err == nil {
			r.deliveries, err = r.channel.Consume(r.queue, o.Consumer, false, true, false, false, nil)
		}
		return err
	})
	if err == nil {
		return r, nil
	}
	r.Close()
	if strings.Contains(err.Error(), "exclusive") {
		return nil, fmt.Errorf("queue %q has another consumer; stop it, unless it is this trigger's previous master", r.queue)
	}
	return nil, fmt.Errorf("consume queue %q: %w", r.queue, err)
}

func (r *rabbitMQ) Receive(ctx context.Context, most int) (messages []Message, _ error) {
	// The client passes deliveries on one at a time, so a batch is complete after a short silence.
	const linger = 200 * time.Microsecond
	var full <-chan time.Time
	for len(messages) < most {
		select {
		case d, isOpen := <-r.deliveries:
			if !isOpen {
				return nil, r.whyEnded()
			}
			r.received = d.DeliveryTag
			messages, full = append(messages, r.message(&d)), time.After(linger)
		case <-full:
			return messages, nil
		case <-ctx.Done():
			return messages, nil
		}
	}
	return messages, nil
}

func (r *rabbitMQ) whyEnded() error {
	select {
	case cause := <-r.closed:
		if cause != nil {
			return fmt.Errorf("the connection to RabbitMQ has ended: %w", cause)
		}
	default:
	}
	return fmt.Errorf("the broker has ended the consumer of queue %q, which may have been deleted", r.queue)
}

func (r *rabbitMQ) message(d *amqp.Delivery) Message {
	m := Message{
		Key: []byte(d.RoutingKey), Headers: map[string][]byte{}, Body: append([]byte{}, d.Body...),
		Label: strings.TrimSuffix(r.queue+"/"+d.MessageId, "/"), ID: d.MessageId, tag: d.DeliveryTag,
	}
	for name, value := range d.Headers {
		if bytes, isBytes := value.([]byte); isBytes {
			m.Headers[name] = bytes
		} else {
			m.Headers[name] = fmt.Append(nil, value)
		}
	}
	for name, value := range map[string]string{
		"app_id": d.AppId, "user_id": d.UserId, "message_id": d.MessageId, "correlation_id": d.CorrelationId,
	} {
		if value != "" {
			m.Headers[name] = []byte(value)
		}
	}
	return m
}

func (r *rabbitMQ) Ack(stored []Message) error {
	r.acked = stored[len(stored)-1].tag
	err := r.request(context.Background(), func() error { return r.channel.Ack(r.acked, true) })
	if err != nil {
		return fmt.Errorf("acknowledge messages to RabbitMQ: %w", err)
	}
	return nil
}

// Lag leaves out the messages that the client has prefetched, which it does not count.
func (r *rabbitMQ) Lag(ctx context.Context) (int64, error) {
	var waiting int
	err := r.request(ctx, func() (err error) {
		waiting, err = r.waiting()
		return err
	})
	if err != nil {
		return 0, fmt.Errorf("ask RabbitMQ about queue %q: %w", r.queue, err)
	}
	return int64(waiting) + int64(r.received-r.acked), nil //nolint:gosec // at most the prefetch
}

// Close waits until the broker has taken the acknowledgments, which it handles in order.
func (r *rabbitMQ) Close() {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	_ = r.request(ctx, func() error { return errors.Join(r.channel.Close(), r.connection.Close()) })
	_ = r.socket.Close()
}
