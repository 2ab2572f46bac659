package sources

// A Kafka topic. The trigger's owner reads all partitions, so it joins no group and waits for no rebalance. The group
// only gives the first offsets, and lets Kafka's tools show the lag.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"yr/workloads/appspec"
)

// A backlog takes the memory of maxFetches responses.
const (
	maxFetches    = 3
	maxFetchBytes = 512 << 10 // a broker exceeds this only for a single batch
	maxFetchWait  = 500 * time.Millisecond
)

type kafka struct {
	client       *kgo.Client
	admin        *kadm.Client
	topic, group string
	cluster, log string // the IDs of Kafka's cluster and of the topic

	partitions []string        // their keys in Positions, by number
	stored     map[int32]int64 // the offset after the last acknowledged message
	committed  map[int32]int64 // what the group knows of stored
	notices    []Message       // of lost messages; Receive returns these first
}

func connectKafka(ctx context.Context, s appspec.Source) (*kafka, error) {
	options := []kgo.Opt{
		kgo.SeedBrokers(strings.Fields(strings.ReplaceAll(s.Kafka, ",", " "))...), kgo.ClientID("yr"),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords(), kgo.ConsumeResetOffset(kgo.NoResetOffset()),
		kgo.MaxConcurrentFetches(maxFetches), kgo.FetchMaxBytes(maxFetchBytes), kgo.FetchMaxWait(maxFetchWait),
		kgo.RetryTimeout(requestTimeout / 2), kgo.MetadataMinAge(100 * time.Millisecond), kgo.DisableClientMetrics(),
	}
	if s.SASL != "" {
		options = append(options, kgo.SASL(mechanism(s)))
	}
	if s.TLS {
		config, err := tlsConfig(s)
		if err != nil {
			return nil, err
		}
		options = append(options, kgo.DialTLSConfig(config))
	}
	client, err := kgo.NewClient(options...)
	if err != nil {
		return nil, fmt.Errorf("kafka must be HOST:PORT of one or more brokers: %w", err)
	}
	k := &kafka{client: client, admin: kadm.NewClient(client), topic: s.Topic, group: s.Group}
	topic, err := k.describe(ctx)
	if err != nil {
		client.Close()
		return nil, explainKafka(s, err)
	}
	k.log = topic.ID.String()
	for number := range len(topic.Partitions) {
		k.partitions = append(k.partitions, fmt.Sprint("kafka/", k.cluster, "/", k.topic, "/", number))
	}
	return k, nil
}

func checkKafka(ctx context.Context, s appspec.Source) error {
	k, err := connectKafka(ctx, s)
	if err != nil {
		return err
	}
	defer k.client.Close()
	if err := k.readGroup(ctx); err != nil && !kerr.IsRetriable(err) { // Kafka sets groups up at their first use
		return explainKafka(s, err)
	}
	return nil
}

func mechanism(s appspec.Source) sasl.Mechanism {
	switch strings.ToLower(s.SASL) {
	case "scram-sha-256":
		return scram.Auth{User: s.User, Pass: s.Password}.AsSha256Mechanism()
	case "scram-sha-512":
		return scram.Auth{User: s.User, Pass: s.Password}.AsSha512Mechanism()
	}
	return plain.Auth{User: s.User, Pass: s.Password}.AsMechanism()
}

func explainKafka(s appspec.Source, err error) error {
	_, isRefusal := errors.AsType[*kerr.Error](err)
	switch {
	case errors.Is(err, ErrChanged):
		return err
	case errors.Is(err, kerr.SaslAuthenticationFailed):
		return fmt.Errorf("the broker at %s refuses the user or the password; check both, and sasl", s.Kafka)
	case errors.Is(err, kerr.UnknownTopicOrPartition):
		return fmt.Errorf("the broker at %s has no topic %q; create it first", s.Kafka, s.Topic)
	case isRefusal:
		return fmt.Errorf("the broker at %s refuses topic %q or group %q: %w", s.Kafka, s.Topic, s.Group, err)
	}
	return fmt.Errorf("no broker responds at %s; check the address, tls and sasl: %w", s.Kafka, err)
}

func (k *kafka) describe(ctx context.Context) (kadm.TopicDetail, error) {
	metadata, err := k.admin.Metadata(ctx, k.topic)
	if err != nil {
		return kadm.TopicDetail{}, err
	}
	k.cluster = metadata.Cluster
	topic, found := metadata.Topics[k.topic]
	if !found {
		return topic, kerr.UnknownTopicOrPartition
	}
	return topic, topic.Err
}

func (k *kafka) readGroup(ctx context.Context) error {
	offsets, err := k.admin.FetchOffsets(ctx, k.group)
	if errors.Is(err, kerr.GroupIDNotFound) {
		err = nil
	}
	k.committed = map[int32]int64{}
	for number, offset := range offsets[k.topic] {
		if err = cmp.Or(err, offset.Err); offset.At >= 0 {
			k.committed[number] = offset.At
		}
	}
	return err
}

func openKafka(ctx context.Context, o Options) (Source, error) {
	k, err := connectKafka(ctx, o.Source)
	if err != nil {
		return nil, err
	}
	if err := k.seek(ctx, o.Positions); err != nil {
		k.client.Close()
		return nil, explainKafka(o.Source, err)
	}
	return k, nil
}

// seek begins each partition at its stored position, or else at the group's offset, or else at its oldest message.
func (k *kafka) seek(ctx context.Context, positions Positions) error {
	if err := k.readGroup(ctx); err != nil {
		return err
	}
	starts, err := k.list(ctx, k.admin.ListStartOffsets)
	if err != nil {
		return err
	}
	ends, err := k.list(ctx, k.admin.ListEndOffsets)
	if err != nil {
		return err
	}
	k.stored = map[int32]int64{}
	offsets := map[int32]kgo.Offset{}
	for number, first := range starts {
		next, isKnown := k.committed[number]
		if position, found := positions[k.partitions[number]]; found {
			next, isKnown = position.Next, position.Log == k.log // otherwise the topic was created again
		}
		switch end := ends[number]; {
		case !isKnown:
			next = first
		case next < first:
			k.notice(number, first, "Kafka deleted the offsets %d to %d before they were read; raise the topic's retention", next, first-1)
			next = first
		case next > end:
			k.notice(number, end, "the partition ends at offset %d, but was read up to %d; messages that were written "+
				"after Kafka had lost its end may have been skipped", end, next)
			next = end
		}
		k.stored[number], offsets[number] = next, kgo.NewOffset().At(next)
	}
	k.client.AddConsumePartitions(map[string]map[int32]kgo.Offset{k.topic: offsets})
	return nil
}

// list returns an offset of each partition.
func (k *kafka) list(ctx context.Context, ask func(context.Context, ...string) (kadm.ListedOffsets, error)) (map[int32]int64, error) {
	listed, err := ask(ctx, k.topic)
	if err = cmp.Or(err, listed.Error()); err != nil {
		return nil, err
	}
	if len(listed[k.topic]) != len(k.partitions) {
		return nil, ErrChanged
	}
	offsets := map[int32]int64{}
	for number, offset := range listed[k.topic] {
		offsets[number] = offset.Offset
	}
	return offsets, nil
}

func (k *kafka) message(partition int32, next int64) Message {
	return Message{
		Label: fmt.Sprintf("%s/%d/%d", k.topic, partition, next-1), Partition: k.partitions[partition],
		After: Position{Log: k.log, Next: next}, tag: uint64(partition), //nolint:gosec // not negative
	}
}

func (k *kafka) notice(partition int32, next int64, format string, args ...any) {
	m := k.message(partition, next)
	m.Lost = fmt.Sprintf(format, args...)
	k.notices = append(k.notices, m)
}

func (k *kafka) Receive(ctx context.Context, most int) (messages []Message, _ error) {
	if len(k.notices) > 0 {
		messages, k.notices = k.notices, nil
		return messages, nil
	}
	fetches := k.client.PollRecords(ctx, most)
	for _, fetch := range fetches {
		for _, topic := range fetch.Topics { // the client would go on at the same offsets in a new topic of this name
			if id := kadm.TopicID(topic.TopicID); id != (kadm.TopicID{}) && id.String() != k.log {
				return nil, ErrChanged
			}
		}
	}
	for _, failure := range fetches.Errors() {
		loss, isLoss := errors.AsType[*kgo.ErrDataLoss](failure.Err)
		switch {
		case errors.Is(failure.Err, ctx.Err()):
		case isLoss: // the client continues where the partition was cut
			k.notice(loss.Partition, loss.ResetTo, "Kafka has lost the offsets %d to %d, which were read", loss.ResetTo, loss.ConsumedTo-1)
		case errors.Is(failure.Err, kerr.OffsetOutOfRange): // seek reports the loss
			return nil, ErrChanged
		default:
			return nil, fmt.Errorf("read partition %d of topic %q: %w", failure.Partition, k.topic, failure.Err)
		}
	}
	messages, k.notices = k.notices, nil
	for r := range fetches.RecordsAll() {
		m := k.message(r.Partition, r.Offset+1)
		m.Key, m.Body, m.OnlyPosition = r.Key, r.Value, r.Attrs.IsControl()
		if len(r.Headers) > 0 {
			m.Headers = map[string][]byte{}
		}
		for _, header := range r.Headers {
			m.Headers[header.Key] = header.Value
		}
		messages = append(messages, m)
	}
	return messages, nil
}

func (k *kafka) Ack(stored []Message) error {
	for _, m := range stored {
		k.stored[int32(m.tag)] = m.After.Next //nolint:gosec // a partition's number
	}
	return nil
}

// Lag also commits the group's offsets.
func (k *kafka) Lag(ctx context.Context) (lag int64, _ error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	topic, err := k.describe(ctx)
	if err == nil && topic.ID.String() != k.log {
		return 0, ErrChanged
	}
	if err != nil {
		return 0, fmt.Errorf("ask Kafka about topic %q: %w", k.topic, err)
	}
	ends, err := k.list(ctx, k.admin.ListEndOffsets)
	if err != nil && !errors.Is(err, ErrChanged) {
		err = fmt.Errorf("ask Kafka for the end of topic %q: %w", k.topic, err)
	}
	if err != nil {
		return 0, err
	}
	for number, end := range ends {
		lag += max(0, end-k.stored[number])
	}
	return lag, k.commit(ctx)
}

// commit tells the group how far the topic is stored.
func (k *kafka) commit(ctx context.Context) error {
	if maps.Equal(k.stored, k.committed) {
		return nil
	}
	var offsets kadm.Offsets
	for number, next := range k.stored {
		offsets.AddOffset(k.topic, number, next, -1)
	}
	err := k.admin.CommitAllOffsets(ctx, k.group, offsets)
	switch {
	case errors.Is(err, kerr.UnknownMemberID):
		return fmt.Errorf("another consumer is a member of group %q, and gets the same messages; stop it, or change group", k.group)
	case err != nil:
		return fmt.Errorf("commit the offsets of group %q: %w", k.group, err)
	}
	k.committed = maps.Clone(k.stored)
	return nil
}

func (k *kafka) Close() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	if !maps.Equal(k.stored, k.committed) {
		_, _ = k.Lag(ctx) // if this does not commit the offsets, the next source does
	}
	k.client.Close()
}
