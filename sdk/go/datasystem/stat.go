package datasystem

import (
	"context"
	"iter"
	"time"

	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// Stat is what the node that decides about a key knows of it.
type Stat struct {
	Key         string
	Size        uint64 // of the value, in bytes
	Version     uint64 // grows with every write; 0: the key does not exist
	Mode        yr.WriteMode
	Consistency yr.Consistency
	Sealed      bool
	Expires     time.Time // zero: never
	References  int       // sessions that refer to the key
	Home        string    // the node that decides about it
	Keeper      string    // the node that has the bytes of a large value; empty: Home has

	SecondHolder string // the node that has their second copy; empty: there is none
}

// Stat says what is known of keys, in the same order.
func (c *Client) Stat(ctx context.Context, keys ...string) ([]Stat, error) {
	names := make([][]byte, len(keys))
	for i, key := range keys {
		if err := yr.CheckKey(raw(key)); err != nil {
			return nil, err
		}
		names[i] = []byte(key)
	}
	answer, err := c.askRare(ctx, &wirepb.KeyAsk{Ask: &wirepb.KeyAsk_Stat{Stat: &wirepb.KeyStats{Keys: names}}})
	if err != nil {
		return nil, err
	}
	stats := make([]Stat, 0, len(keys))
	for _, m := range answer.GetKeys() {
		stats = append(stats, statOf(m))
	}
	return stats, nil
}

// List goes through the keys that begin with a prefix, in no order: Key, Size and
// Version of each. Keys that are written or deleted meanwhile may be missing or not.
func (c *Client) List(ctx context.Context, prefix string) iter.Seq2[Stat, error] {
	return func(yield func(Stat, error) bool) {
		var cursor []byte
		for {
			answer, err := c.askRare(ctx, &wirepb.KeyAsk{Ask: &wirepb.KeyAsk_List{List: &wirepb.KeyList{Prefix: []byte(prefix), Cursor: cursor}}})
			if err != nil {
				yield(Stat{}, err)
				return
			}
			for _, m := range answer.GetKeys() {
				if !yield(statOf(m), nil) {
					return
				}
			}
			if cursor = answer.GetCursor(); len(cursor) == 0 {
				return
			}
		}
	}
}

// AcceptLoss lets all of the tenant's replicated keys that were lost until now count as missing.
func (c *Client) AcceptLoss(ctx context.Context) error {
	if err := c.requirePromises(); err != nil {
		return err
	}
	_, err := c.askRare(ctx, &wirepb.KeyAsk{Ask: &wirepb.KeyAsk_AcceptLoss{AcceptLoss: true}})
	return err
}

func statOf(m *wirepb.KeyStat) Stat {
	s := Stat{
		Key: string(m.GetKey()), Size: m.GetSize(), Version: m.GetVersion(),
		Mode: yr.WriteMode(m.GetMode()), Consistency: yr.Consistency(m.GetConsistency()), Sealed: m.GetSealed(), //nolint:gosec // small numbers
		References: int(m.GetReferences()), Home: m.GetHome(), Keeper: m.GetKeeper(), SecondHolder: m.GetSecondHolder(),
	}
	if ms := m.GetExpiresMs(); ms != 0 {
		s.Expires = time.UnixMilli(ms)
	}
	return s
}

func (c *Client) askRare(ctx context.Context, q *wirepb.KeyAsk) (*wirepb.KeyAnswer, error) {
	q.TimeoutMs = timeout(ctx)
	a, err := c.session.AskAgain(ctx, func(dst []byte, corr uint64) []byte {
		framed := wire.AppendMessage(dst, wire.KeyAskType, corr, q)
		framed[len(dst)+flagsOffset] |= c.keyFlags
		return framed
	}, nil)
	if err != nil {
		return nil, err
	}
	return decodeKeyAnswer(a.Body)
}

func decodeKeyAnswer(body []byte) (*wirepb.KeyAnswer, error) {
	m := &wirepb.KeyAnswer{}
	if err := wire.DecodeMessage(wire.KeyAnswerType, body, m); err != nil {
		return nil, err
	}
	if st := m.GetStatus(); st.GetCode() != 0 {
		return nil, keyError(yr.Code(st.GetCode()), st.GetMessage())
	}
	return m, nil
}
