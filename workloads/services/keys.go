package services

// Remembers which instance serves each affinity key.

import (
	"container/list"
	"time"
)

const (
	// MaxAffinityKeys bounds the keys that one version of a function remembers. A further key replaces the key that has
	// been unused the longest.
	MaxAffinityKeys = 100_000
	// affinityKeyTTL is how long an unused key is remembered, unless the function's idle time is longer.
	affinityKeyTTL = time.Hour
)

// keyTable maps affinity keys to instances. The zero value is empty.
type keyTable struct {
	entries map[string]*list.Element
	byUse   list.List // of *keyBinding, the least recently used first
}

type keyBinding struct {
	key     string
	in      *instance
	used    time.Time
	running int // requests
}

func (t *keyTable) lookup(key string) *instance {
	if e := t.entries[key]; e != nil {
		return e.Value.(*keyBinding).in
	}
	return nil
}

// begin binds a key to the instance that serves its request. The caller must pass the result to end.
func (t *keyTable) begin(key string, in *instance, now time.Time) *list.Element {
	e := t.entries[key]
	if e == nil {
		if t.entries == nil {
			t.entries = map[string]*list.Element{}
		}
		if len(t.entries) == MaxAffinityKeys {
			t.remove(t.byUse.Front())
		}
		e = t.byUse.PushBack(&keyBinding{key: key})
		t.entries[key] = e
	}
	binding := t.touch(e, now)
	binding.in = in
	binding.running++
	return e
}

// end records the end of a request. Its key may have been removed meanwhile.
func (t *keyTable) end(e *list.Element, now time.Time) { t.touch(e, now).running-- }

func (t *keyTable) touch(e *list.Element, now time.Time) *keyBinding {
	t.byUse.MoveToBack(e)
	binding := e.Value.(*keyBinding)
	binding.used = now
	return binding
}

// expire removes the keys that have had no request for ttl.
func (t *keyTable) expire(now time.Time, ttl time.Duration) {
	for e := t.byUse.Front(); e != nil; e = t.byUse.Front() {
		switch binding := e.Value.(*keyBinding); {
		case now.Sub(binding.used) < ttl:
			return
		case binding.running > 0:
			t.touch(e, now)
		default:
			t.remove(e)
		}
	}
}

// forget removes the keys of an instance.
func (t *keyTable) forget(in *instance) {
	for _, e := range t.entries {
		if e.Value.(*keyBinding).in == in {
			t.remove(e)
		}
	}
}

func (t *keyTable) remove(e *list.Element) { delete(t.entries, t.byUse.Remove(e).(*keyBinding).key) }
