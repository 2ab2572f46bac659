package actors

import (
	"bytes"
	"context"
	"crypto/aes"
	"crypto/cipher"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"strings"
	"time"

	"yr/pkg/durable"
	"yr/pkg/yr"
)

// The layout and encoding of the records.
const (
	catalogPrefix  = "actors/catalog/"
	typesPrefix    = catalogPrefix + "types/"
	programsPrefix = catalogPrefix + "programs/"
	membersPrefix  = catalogPrefix + "members/"
	headsPrefix    = "actors/heads/"
	statesPrefix   = "actors/states/"
	topicsPrefix   = "actors/topics/"
	waitsPrefix    = "actors/waits/" // see deadlock.go
	receiptsPrefix = "actors/receipts/"

	// One watch on outboxPrefix covers the next three prefixes. Members of version 0 see only messagesPrefix.
	outboxPrefix     = "actors/letters"
	messagesPrefix   = outboxPrefix + "/"       // by recipient
	taskStartsPrefix = outboxPrefix + ".tasks/" // by sender
	deadPrefix       = outboxPrefix + ".dead/"

	sep = "\x1f" // terminates each name in a key; names cannot contain it

	pageSize      = 500
	firstPageSize = 4 // of a list
	storeTimeout  = 10 * time.Second
)

func key(prefix string, id yr.Actor) string { return prefix + id.System + sep + id.Name + sep }

func actorOf(key, prefix string) yr.Actor {
	system, rest, _ := strings.Cut(key[len(prefix):], sep)
	name, _, _ := strings.Cut(rest, sep)
	return yr.Actor{System: system, Name: name}
}

// stateKey sorts the newest revision first.
func stateKey(id yr.Actor, revision uint64) string {
	return fmt.Sprintf("%s%016x", key(statesPrefix, id), ^revision)
}

func subscribers(topic string) string { return topicsPrefix + topic + sep }

// head is the record that every write for an actor is conditional on.
type head struct {
	Type     string        `json:"type"`               // empty after an import, until the actor is activated or spawned
	Lease    durable.Lease `json:"lease,omitempty"`    // of the node where the actor is active
	Revision uint64        `json:"revision,omitempty"` // the newest state revision
	Dropped  uint64        `json:"dropped,omitempty"`  // revisions up to this one are gone
	Imported uint64        `json:"imported,omitempty"` // the revision that the last import wrote

	at durable.Revision // the record's revision; 0 if it does not exist
}

// store wraps the records with timeouts, batching and encryption.
type store struct {
	records durable.Store
	cipher  cipher.AEAD
	ctx     context.Context
	batches batches
}

func (s *store) get(key string) (durable.Record, error) {
	ctx, cancel := context.WithTimeout(s.ctx, storeTimeout)
	defer cancel()
	r, _, err := s.records.Get(ctx, key)
	return r, storeError(err)
}

func (s *store) page(prefix, from string, limit int) (durable.Page, error) {
	ctx, cancel := context.WithTimeout(s.ctx, storeTimeout)
	defer cancel()
	page, err := s.records.Range(ctx, max(prefix, from), durable.PrefixEnd(prefix), limit)
	return page, storeError(err)
}

// pages yields the records under a prefix, starting at a key. An error ends the sequence.
func (s *store) pages(prefix, from string) iter.Seq2[durable.Page, error] {
	return s.growingPages(prefix, from, pageSize)
}

// growingPages is pages for a reader that may stop early. Each page is twice as long as the one before.
func (s *store) growingPages(prefix, from string, firstSize int) iter.Seq2[durable.Page, error] {
	return func(yield func(durable.Page, error) bool) {
		for size := firstSize; ; size = min(2*size, pageSize) {
			page, err := s.page(prefix, from, size)
			if !yield(page, err) || err != nil || !page.More {
				return
			}
			from = page.Records[len(page.Records)-1].Key + "\x00"
		}
	}
}

func (s *store) apply(t durable.Txn) (durable.Result, error) {
	ctx, cancel := context.WithTimeout(s.ctx, storeTimeout)
	defer cancel()
	result, err := s.records.Apply(ctx, t)
	return result, storeError(err)
}

func (s *store) write(writes ...durable.Write) error {
	if len(writes) == 0 {
		return nil
	}
	_, err := s.apply(durable.Txn{Do: writes})
	return err
}

// swap applies writes if the key of the first write still has the given revision.
func (s *store) swap(at durable.Revision, writes ...durable.Write) (durable.Result, error) {
	return s.apply(durable.Txn{If: []durable.Condition{{Key: writes[0].Key, Revision: at}}, Do: writes})
}

func (s *store) purge(prefix string, write func(...durable.Write) error) error {
	for page, err := range s.pages(prefix, "") {
		if err != nil || len(page.Records) == 0 {
			return err
		}
		var writes []durable.Write
		for _, r := range page.Records {
			writes = append(writes, removal(r.Key))
		}
		if err := write(writes...); err != nil {
			return err
		}
	}
	return nil
}

func storeError(err error) error {
	if err == nil || errors.Is(err, durable.ErrLimit) || durable.IsRefusal(err) {
		return err
	}
	return yr.E("actors", yr.Communication, "the masters cannot be used (%v); see `yr nodes`", err)
}

func removal(key string) durable.Write { return durable.Write{Key: key, Delete: true} }

func asJSON(key string, v any) durable.Write {
	value, _ := json.Marshal(v) // cannot fail for this package's types
	return durable.Write{Key: key, Value: value}
}

func (s *store) head(id yr.Actor) (head, error) {
	r, err := s.get(key(headsPrefix, id))
	h := head{at: r.Revision}
	if err != nil || h.at == 0 {
		return h, err
	}
	err = json.Unmarshal(r.Value, &h)
	return h, err
}

// setHead writes h and more atomically. It fails with errMoved if the head has changed since h was read.
func (s *store) setHead(id yr.Actor, h head, more ...durable.Write) (head, error) {
	result, err := s.swapBatched(h.at, append([]durable.Write{asJSON(key(headsPrefix, id), h)}, more...))
	if err == nil && !result.OK {
		err = errMoved
	}
	h.at = result.Revision
	return h, err
}

// setHeadInReserve is like setHead, but also succeeds when the disk is full or the quota is reached.
func (s *store) setHeadInReserve(id yr.Actor, h head, more ...durable.Write) (head, error) {
	write := asJSON(key(headsPrefix, id), h)
	result, err := s.apply(durable.Txn{
		If: []durable.Condition{{Key: write.Key, Revision: h.at}}, Do: append(more, write), UseReserve: true,
	})
	if err == nil && !result.OK {
		err = errMoved
	}
	h.at = result.Revision
	return h, err
}

// A snapshot, stored message or receipt consists of a format byte, a timestamp in microseconds, and a body that may be encrypted. The body
// is a line of JSON followed by the user's bytes.
const (
	formatClear, formatEncrypted = 1, 2
	stampBytes                   = 9
)

// KeyVariable is the environment variable that holds a node's encryption key.
const KeyVariable = "SPAWN_STATESTORE_KEY"

// NewCipher builds Options.Cipher from the value of KeyVariable.
func NewCipher(text string) (cipher.AEAD, error) {
	if text == "" {
		return nil, nil
	}
	secret, err := base64.StdEncoding.DecodeString(text)
	if err != nil || len(secret) != 32 {
		return nil, invalid("%s must be 32 bytes in base64; `openssl rand -base64 32` makes a key", KeyVariable)
	}
	block, err := aes.NewCipher(secret)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCMWithRandomNonce(block)
}

func (s *store) seal(key string, at time.Time, header any, data []byte) durable.Write {
	line := asJSON(key, header).Value
	value := append(make([]byte, 0, stampBytes+len(line)+1+len(data)), formatClear)
	value = binary.BigEndian.AppendUint64(value, uint64(at.UnixMicro()))
	value = append(append(append(value, line...), '\n'), data...)
	if s.cipher != nil {
		value[0] = formatEncrypted
		value = s.cipher.Seal(value[:stampBytes:stampBytes], nil, value[stampBytes:], []byte(key)) //nolint:gosec // this cipher draws its own nonce
	}
	return durable.Write{Key: key, Value: value}
}

func timestampOf(r durable.Record) time.Time {
	if len(r.Value) < stampBytes {
		return time.Time{}
	}
	return time.UnixMicro(int64(binary.BigEndian.Uint64(r.Value[1:]))).UTC() //nolint:gosec // as seal wrote it
}

func (s *store) unseal(r durable.Record, header any) (data []byte, err error) {
	if len(r.Value) < stampBytes || r.Value[0] != formatClear && r.Value[0] != formatEncrypted {
		return nil, yr.E("read", yr.VersionMismatch, "record %q has a format that this version does not know", r.Key)
	}
	body := r.Value[stampBytes:]
	if r.Value[0] == formatEncrypted {
		if s.cipher != nil {
			body, err = s.cipher.Open(nil, nil, body, []byte(r.Key))
		}
		if s.cipher == nil || err != nil {
			return nil, yr.E("read", yr.Deserialization, "what is stored is encrypted with a key that this node lacks; start every node with the same %s", KeyVariable)
		}
	}
	line, data, _ := bytes.Cut(body, []byte{'\n'})
	return data, yr.Wrap("read", yr.Deserialization, json.Unmarshal(line, header))
}
