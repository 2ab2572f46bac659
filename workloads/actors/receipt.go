package actors

import (
	"crypto/sha256"
	"fmt"
	"time"

	"yr/pkg/durable"
	"yr/pkg/yr"
)

// A message with an idempotency key changes its actor at most once. Its reply is committed with the change as a receipt, and is returned
// for later messages with the same key.

// ReceiptTTL is how long a key is remembered, counted only while the cluster runs.
const ReceiptTTL = 7 * 24 * time.Hour

type receipt struct {
	Action string `json:"action"`
	Reply  reply  `json:"reply"`
}

func receiptKey(r *request) string {
	return fmt.Sprintf("%s%x", key(receiptsPrefix, r.To), sha256.Sum256([]byte(r.Key)))
}

// nextKey derives the key of a forwarded message.
func nextKey(key string) string {
	if key == "" {
		return ""
	}
	return fmt.Sprintf("%x", sha256.Sum256([]byte(key)))
}

func (s *store) sealReceipt(r *request, resp reply) durable.Write {
	data := resp.Result.Data
	resp.Result.Data = nil
	w := s.seal(receiptKey(r), time.Now(), receipt{r.Action, resp}, data)
	w.TTL = ReceiptTTL
	return w
}

// receiptOf finds the reply to an earlier request with the key of r.
func (s *store) receiptOf(r *request) (_ reply, found bool, _ error) {
	if r.Key == "" {
		return reply{}, false, nil
	}
	stored, err := s.get(receiptKey(r))
	if err != nil || stored.Revision == 0 {
		return reply{}, false, err
	}
	var first receipt
	data, err := s.unseal(stored, &first)
	first.Reply.Result.Data = data
	if err == nil && first.Action != r.Action {
		err = Errorf(r.To, yr.ParamInvalid, "the key %.80q belongs to a call of %s, so %s did not run; give each call a key of its own", r.Key, first.Action, r.Action)
	}
	return first.Reply, true, err
}

// publishOnce stores a topic's message together with a receipt for its key, unless that receipt exists. The subscribers'
// copies have no key, because several actions of one actor may subscribe to the topic.
func (a *Actors) publishOnce(m Message) error {
	if err := m.check(); err != nil {
		return err
	}
	topic := yr.Actor{Name: m.Topic} // see storedMessage.keyActor
	published := a.store.sealReceipt(&request{Message: Message{To: topic, Key: m.Key}}, reply{})
	m.Key = ""
	writes, err := a.messageWrites(m)
	if err != nil {
		return err
	}
	a.enable()
	_, err = a.store.swap(0, append([]durable.Write{published}, writes...)...)
	return err
}
