// Package sources reads the messages of Kafka topics, RabbitMQ queues and streams for triggers. A source stores
// nothing and never reconnects by itself: after an error, its owner opens another one at the stored positions.
package sources

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"time"

	"yr/sdk/go/datasystem"
	"yr/workloads/appspec"
)

// requestTimeout limits connecting, and each question to a broker.
const requestTimeout = 10 * time.Second

// ErrChanged asks the owner to open the source again, and is no failure.
var ErrChanged = errors.New("the source has changed")

// Position says how far a partition has been read.
type Position struct {
	Log  string `json:"log"`  // identifies the topic or stream, which may be deleted and created again
	Next int64  `json:"next"` // the first offset that has not been read
}

// Positions has the Position of each partition.
type Positions map[string]Position

// Message is a message of any source. It is valid until it is acknowledged.
type Message struct {
	Key     []byte
	Headers map[string][]byte
	Body    []byte // nil in a tombstone of Kafka

	Label     string   // names the message for people
	Partition string   // its key in Positions; empty if the source has no offsets
	After     Position // of the partition, once this message is stored
	ID        string   // recognizes a repetition, if the source has no offsets; may be empty

	// Lost is set in place of a body, and says which messages the source can no longer deliver.
	Lost string
	// OnlyPosition marks an entry of the log that is no message.
	OnlyPosition bool
	// StartsStream marks the first element that a stream has ever had.
	StartsStream bool

	tag uint64 // acknowledges the message
}

// Source is an open source. One goroutine at a time may use it.
type Source interface {
	// Receive returns up to most messages. It returns none if ctx ends before the first arrives.
	Receive(ctx context.Context, most int) ([]Message, error)
	// Ack says that all messages up to the last of these are stored.
	Ack(stored []Message) error
	// Lag returns the number of messages that are not acknowledged. It is also the check that the broker responds.
	Lag(ctx context.Context) (int64, error)
	Close()
}

// Options configure a source.
type Options struct {
	appspec.Source
	Consumer  string    // names the trigger to the broker
	Positions Positions // where to continue; not modified

	Streams func(context.Context) (*datasystem.Client, error) // returns the tenant's client
}

// Open connects to a source.
func Open(ctx context.Context, o Options) (Source, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	switch {
	case o.Kafka != "":
		return openKafka(ctx, o)
	case o.RabbitMQ != "":
		return openRabbitMQ(ctx, o)
	}
	return openStream(ctx, o)
}

// Check verifies a broker's address, the credentials and the topic or queue. It consumes nothing.
func Check(ctx context.Context, s appspec.Source) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	switch {
	case s.Kafka != "":
		return checkKafka(ctx, s)
	case s.RabbitMQ != "":
		r, err := connectRabbitMQ(ctx, s)
		if err == nil {
			r.Close()
		}
		return err
	}
	return nil
}

func tlsConfig(s appspec.Source) (*tls.Config, error) {
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	if s.CA != "" {
		config.RootCAs = x509.NewCertPool()
		if !config.RootCAs.AppendCertsFromPEM([]byte(s.CA)) {
			return nil, errors.New("ca has no certificate; give the text of a PEM file, and not its path")
		}
	}
	if s.Certificate != "" {
		pair, err := tls.X509KeyPair([]byte(s.Certificate), []byte(s.PrivateKey))
		if err != nil {
			return nil, errors.New("certificate and private-key are not the texts of two matching PEM files")
		}
		config.Certificates = []tls.Certificate{pair}
	}
	return config, nil
}
