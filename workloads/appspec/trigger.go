package appspec

// The triggers that a manifest names, and how they are shown.

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"yr/pkg/yr"
)

// Limits of triggers.
const (
	MaxTriggers    = 20 // of an application
	MaxTriggerName = 120
	MaxSinks       = 16 // of a trigger
	MaxPrefetch    = 10_000
)

// The ways to decode the body of a message.
const (
	DecodeJSON       = "json"
	DecodeText       = "text"
	DecodeBytes      = "bytes"      // the argument is base64, which an annotation with bytes converts
	DecodeCloudEvent = "cloudevent" // a protobuf message inside a CloudEvent, for the actors of Spawn
)

// Trigger turns each message of a source into the start of a task, or into messages to actors.
type Trigger struct {
	Name string `json:"name,omitempty"`
	Source

	Decode string `json:"decode,omitempty"` // by default DecodeJSON
	// Envelope makes the argument an object with the decoded value, the key, the headers and the position.
	Envelope bool `json:"envelope,omitempty"`

	Task  string `json:"task,omitempty"` // a task's name; in a manifest also "module:name"
	Sinks []Sink `json:"sinks,omitempty"`
}

// Source is a Kafka topic, a RabbitMQ queue or a stream. In a manifest, each of its Texts may be $NAME, which
// stands for a secret or variable.
type Source struct {
	Kafka string `json:"kafka,omitempty"` // HOST:PORT of one or more brokers, with commas between them
	Topic string `json:"topic,omitempty"`
	Group string `json:"group,omitempty"` // the consumer group that gives the first offsets, and is told of later ones
	SASL  string `json:"sasl,omitempty"`  // the mechanism
	TLS   bool   `json:"tls,omitempty"`   // of Kafka; RabbitMQ's URL has amqps instead

	RabbitMQ string `json:"rabbitmq,omitempty"` // amqp://HOST:PORT/VHOST
	Queue    string `json:"queue,omitempty"`
	Prefetch int    `json:"prefetch,omitempty"` // messages that the broker sends ahead

	Stream string `json:"stream,omitempty"`

	User     string `json:"user,omitempty"`
	Password string `json:"password,omitempty"`
	// These are PEM. CA replaces the system's authorities. Certificate and PrivateKey identify the client.
	CA          string `json:"ca,omitempty"`
	Certificate string `json:"certificate,omitempty"`
	PrivateKey  string `json:"private_key,omitempty"`
}

// Sink is an action of the actor that a message names. Without Name, NameHeader and NameField, the message's key is
// the name, unless Actor is a named or pooled actor of Spawn.
type Sink struct {
	System string `json:"system,omitempty"` // of Spawn; empty for a class of the application
	Actor  string `json:"actor"`            // the class, or Spawn's actor or parent
	Method string `json:"method"`

	Name       string `json:"name,omitempty"`        // of the actor that gets all messages
	NameHeader string `json:"name_header,omitempty"` // the header that has the name
	NameField  string `json:"name_field,omitempty"`  // the field of the JSON body that has the name
}

// Texts returns the fields that may name a secret, by their keys in [tool.yr].
func (s *Source) Texts() map[string]*string {
	return map[string]*string{
		"kafka": &s.Kafka, "topic": &s.Topic, "group": &s.Group, "sasl": &s.SASL, "rabbitmq": &s.RabbitMQ,
		"queue": &s.Queue, "stream": &s.Stream, "user": &s.User, "password": &s.Password, "ca": &s.CA,
		"certificate": &s.Certificate, "private-key": &s.PrivateKey,
	}
}

// Describe names the source without its address.
func (s *Source) Describe() string {
	switch {
	case s.Kafka != "":
		return "Kafka topic " + s.Topic
	case s.RabbitMQ != "":
		return "RabbitMQ queue " + s.Queue
	}
	return "stream " + s.Stream
}

// Resolve replaces each $NAME by its value. It refuses a password that stands in the manifest itself.
func (s Source) Resolve(values map[string]string) (Source, error) {
	isPlain := func(text string) bool { return text != "" && !strings.HasPrefix(text, "$") }
	if isPlain(s.Password) || isPlain(s.PrivateKey) || isPlain(s.RabbitMQ) && strings.Contains(s.RabbitMQ, "@") {
		return s, errors.New(`its credentials must come from secrets; write password = "$NAME", ` +
			"add NAME to secrets, and run `yr secrets set NAME`")
	}
	for key, text := range s.Texts() {
		if name, isVariable := strings.CutPrefix(*text, "$"); isVariable {
			if *text = values[name]; *text == "" {
				return s, fmt.Errorf("%s names a variable that is empty or unknown; add it to secrets or env", key)
			}
		}
	}
	return s, nil
}

var triggerName = regexp.MustCompile(`^[A-Za-z0-9][\w.-]*$`)

// CheckTriggerName validates the name of a trigger.
func CheckTriggerName(name string) error {
	if len(name) > MaxTriggerName || !triggerName.MatchString(name) {
		return fmt.Errorf("the name %.60q cannot be used; up to %d letters, digits and _.- are possible", name, MaxTriggerName)
	}
	return nil
}

// Check refuses keys that are missing or do not go together. The source must be resolved.
func (t *Trigger) Check() error {
	if err := cmp.Or(CheckTriggerName(t.Name), t.checkSource()); err != nil {
		return err
	}
	switch {
	case !slices.Contains([]string{"", DecodeJSON, DecodeText, DecodeBytes, DecodeCloudEvent}, t.Decode):
		return fmt.Errorf("decode is %.40q; it can be json, text or bytes", t.Decode)
	case (t.Task == "") == (len(t.Sinks) == 0):
		return errors.New("it needs either a task, or an actor and a method")
	case len(t.Sinks) > MaxSinks:
		return fmt.Errorf("it has %d sinks, and at most %d are possible", len(t.Sinks), MaxSinks)
	case t.Decode == DecodeCloudEvent && (t.Task != "" || t.Envelope):
		return errors.New("cloudevent is for the actors of Spawn, without an envelope; use bytes")
	}
	for _, sink := range t.Sinks {
		if err := t.checkSink(sink); err != nil {
			return err
		}
	}
	return nil
}

func (t *Trigger) checkSink(s Sink) error {
	switch {
	case s.Actor == "" || s.Method == "":
		return errors.New("actor and method are both needed")
	case countSet(s.Name, s.NameHeader, s.NameField) > 1:
		return errors.New("the actor's name can have only one origin; remove name or name-from")
	case s.NameField != "" && cmp.Or(t.Decode, DecodeJSON) != DecodeJSON:
		return errors.New("only a JSON body has fields; remove decode, or change name-from")
	case t.Stream != "" && s.System == "" && s.Name+s.NameField == "":
		return errors.New(`the elements of a stream have no key or headers; add name-from = "field:NAME", or name`)
	case s.System == "" && t.Decode == DecodeCloudEvent:
		return errors.New("cloudevent is for the actors of Spawn; use bytes")
	}
	return nil
}

func (s *Source) checkSource() error {
	switch {
	case countSet(s.Kafka, s.RabbitMQ, s.Stream) != 1:
		return errors.New("it needs exactly one of kafka, rabbitmq and stream")
	case (s.Certificate == "") != (s.PrivateKey == ""):
		return errors.New("certificate and private-key are both needed")
	case s.Kafka != "":
		return s.checkKafka()
	case s.RabbitMQ != "":
		return s.checkRabbitMQ()
	case *s != Source{Stream: s.Stream}:
		return errors.New("a stream needs none of the keys of a broker; remove them")
	}
	return nil
}

func (s *Source) checkKafka() error {
	switch {
	case s.Topic == "" || s.Queue != "" || s.Prefetch != 0:
		return errors.New("kafka needs a topic, and has no queue or prefetch")
	case !slices.Contains([]string{"", "plain", "scram-sha-256", "scram-sha-512"}, strings.ToLower(s.SASL)),
		countSet(s.SASL, s.User, s.Password)%3 != 0:
		return errors.New("sasl, user and password go together, and sasl is plain, scram-sha-256 or scram-sha-512")
	case !s.TLS && s.CA+s.Certificate != "":
		return errors.New("ca and certificate need tls = true")
	}
	return nil
}

func (s *Source) checkRabbitMQ() error {
	u, err := url.Parse(s.RabbitMQ)
	switch {
	case err != nil || u.Scheme != "amqp" && u.Scheme != "amqps" || u.Host == "": // err would quote a password
		return errors.New("rabbitmq must be a URL such as amqp://HOST:5672/VHOST, or amqps:// for TLS")
	case u.RawQuery != "": // the client would read the files that it names
		return errors.New("the URL of rabbitmq can have no query; use ca, certificate and private-key")
	case s.Queue == "" || countSet(s.Topic, s.Group, s.SASL) > 0:
		return errors.New("rabbitmq needs a queue, and has no topic, group or sasl")
	case u.Scheme == "amqp" && (s.TLS || s.CA+s.Certificate != ""):
		return errors.New("tls, ca and certificate need a URL that begins with amqps://")
	case s.Prefetch < 0 || s.Prefetch > MaxPrefetch:
		return fmt.Errorf("prefetch must be from 1 to %d", MaxPrefetch)
	}
	return nil
}

func countSet(texts ...string) int {
	return len(slices.DeleteFunc(texts, func(text string) bool { return text == "" }))
}

// TriggerView shows a trigger without its credentials.
type TriggerView struct {
	Tenant      yr.Tenant `json:"tenant"`
	Application string    `json:"application,omitempty"`
	Name        string    `json:"name"`
	Source      string    `json:"source"`
	Target      string    `json:"target"`

	Node  yr.Node `json:"node,omitempty"`  // the master that reads; empty during a failover
	Lag   int64   `json:"lag"`             // messages that wait in the source; -1 if that is unknown
	Error string  `json:"error,omitempty"` // why it does not read

	Messages    uint64 `json:"messages"`     // taken from the source so far, including dead letters
	DeadLetters uint64 `json:"dead_letters"` // that are not discarded
}

// TriggerDeadLetter is a message that a trigger could not pass on, or a notice of messages that the source has lost.
type TriggerDeadLetter struct {
	Number   uint64            `json:"number"` // counts from 1 for each trigger
	Time     time.Time         `json:"time"`
	Position string            `json:"position"`
	Error    string            `json:"error"`
	Key      []byte            `json:"key,omitempty"`
	Headers  map[string][]byte `json:"headers,omitempty"`
	Body     []byte            `json:"body"`
}

// TriggerDeadLetters is a page of dead letters. The next page begins after the number of the last.
type TriggerDeadLetters struct {
	Items []TriggerDeadLetter `json:"items"`
	More  bool                `json:"more,omitempty"`
}
