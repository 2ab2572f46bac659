package engine

// Checks requests against the limits of a Store.

import (
	"time"

	"yr/pkg/durable"
)

// validTxn refuses what can never be applied.
func validTxn(t durable.Txn) error {
	if n := len(t.If) + len(t.Do); n > durable.MaxTxn {
		return limit("a transaction has %d conditions and writes, at most %d are possible", n, durable.MaxTxn)
	}
	bytes, large := 0, 0
	for _, c := range t.If {
		if c.Lease == 0 || c.Key != "" {
			if err := validKey(c.Key); err != nil {
				return err
			}
		}
		bytes += len(c.Key)
	}
	var seen map[string]struct{}
	if len(t.Do) > 1 {
		seen = make(map[string]struct{}, len(t.Do))
	}
	for _, w := range t.Do {
		if err := validWrite(w); err != nil {
			return err
		}
		if seen != nil {
			if _, twice := seen[w.Key]; twice {
				return limit("key %q is written twice in one transaction", w.Key)
			}
			seen[w.Key] = struct{}{}
		}
		bytes += len(w.Key)
		if len(w.Value) <= durable.MaxInline {
			bytes += len(w.Value)
		} else {
			large += len(w.Value)
		}
	}
	if large > durable.MaxValue {
		return limit("a transaction has %d bytes of large values, at most %d are possible", large, durable.MaxValue)
	}
	if bytes > durable.MaxTxnBytes {
		return limit("a transaction has %d bytes, at most %d are possible; split it, or use values over %d bytes, which do not count", bytes, durable.MaxTxnBytes, durable.MaxInline)
	}
	return nil
}

func validWrite(w durable.Write) error {
	if err := validKey(w.Key); err != nil {
		return err
	}
	if len(w.Value) > durable.MaxValue {
		return limit("the value of %q has %d bytes, at most %d are possible", w.Key, len(w.Value), durable.MaxValue)
	}
	if w.Delete && (w.Value != nil || w.Lease != 0 || w.TTL != 0) {
		return limit("the deletion of %q has a value, a lease or a TTL", w.Key)
	}
	if w.TTL != 0 {
		return validTTL(w.TTL)
	}
	return nil
}

func validKey(key string) error {
	if key == "" || len(key) > durable.MaxKey {
		return limit("a key has %d bytes; 1 to %d are possible", len(key), durable.MaxKey)
	}
	return nil
}

func validTTL(ttl time.Duration) error {
	if ttl < durable.MinTTL || ttl > durable.MaxTTL {
		return limit("a TTL is %v; %v to %v are possible", ttl, durable.MinTTL, durable.MaxTTL)
	}
	return nil
}

// page bounds the limit of a Range.
func page(limit int) int {
	if limit <= 0 || limit > durable.MaxPage {
		return durable.MaxPage
	}
	return limit
}
