package datasystem

import (
	"context"
	"log/slog"
	"math"
	"time"

	"yr/pkg/wire"
	"yr/pkg/yr"
)

// How a value is kept. See [Mode].
const (
	MemoryOnly     = yr.MemoryOnly     // in memory until it is deleted; the default
	WriteThrough   = yr.WriteThrough   // also in the second level, before the write is answered
	WriteBack      = yr.WriteBack      // also in the second level, soon after
	MemoryEvict    = yr.MemoryEvict    // the key may end when memory is short
	WriteBackEvict = yr.WriteBackEvict // as WriteBack, and the key may end before
)

// The modes that are promises, for values of any size. Nodes before 0.5 are refused.
const (
	Cache      = yr.Cache      // may be missing at any time, and is never outdated
	Replicated = yr.Replicated // in the memory of two nodes; after a loss, calls fail with [ErrKeyLost]
	Durable    = yr.Durable    // every change is on disk before anybody can see it
)

// SetOption says how a write differs from the usual one.
type SetOption func(*setting)

type setting struct {
	wire.KeySet
	err     error // of an option that cannot be
	hasMode bool  // the caller chose one
}

func (c *Client) settings(options []SetOption) (wire.KeySet, error) {
	return c.checked(settingOf(options))
}

func settingOf(options []SetOption) *setting {
	s := setting{KeySet: wire.KeySet{Consistency: yr.Causal}}
	for _, option := range options {
		option(&s)
	}
	return &s
}

func (c *Client) checked(s *setting) (wire.KeySet, error) {
	if s.err == nil && s.Mode.IsPromise() {
		return s.KeySet, c.requirePromises()
	}
	if s.Mode != MemoryOnly && s.Mode != MemoryEvict && c.session.Welcome().GetMemoryOnly() && !c.warned.Swap(true) {
		slog.Warn(s.Mode.String() + " has no effect: the node keeps values in memory only; give it an l2_cache_type such as sfs")
	}
	if s.Flags&wire.SetSecondHolder != 0 && !c.session.Welcome().GetSecondHolders() {
		return s.KeySet, yr.E("set", yr.VersionMismatch, "this node is too old for a second holder; upgrade all nodes")
	}
	return s.KeySet, s.err
}

// requirePromises fails on a node that would ignore a promise, an accepted loss or the caller of an increment.
func (c *Client) requirePromises() error {
	if c.session.Welcome().GetKeyPromises() {
		return nil
	}
	return yr.E("datasystem", yr.VersionMismatch,
		"this node is too old for CACHE, REPLICATED and DURABLE keys; upgrade all nodes to 0.5")
}

// TTL ends the keys after that time. It counts in whole seconds, rounded up; 0 keeps
// them until they are deleted.
func TTL(d time.Duration) SetOption {
	return func(s *setting) {
		if s.TTL = seconds(d); d < 0 {
			s.err = badTTL("set", d)
		}
	}
}

func badTTL(op string, d time.Duration) error {
	return yr.E(op, yr.ParamInvalid, "a ttl of %s is below 0; 0 is a key without an end", d)
}

// Mode says what else happens to a value, and what may happen to it when memory is short.
func Mode(m yr.WriteMode) SetOption { return func(s *setting) { s.Mode, s.hasMode = m, true } }

// IfAbsent leaves keys as they are that exist; those fail with [ErrExists].
func IfAbsent() SetOption { return func(s *setting) { s.Existence = yr.NewKey } }

// PRAM answers a write before other machines have heard of it: they may read the
// old value for up to half a second more. Without it, whoever hears that a write was
// answered reads it, or a newer one, everywhere.
func PRAM() SetOption { return func(s *setting) { s.Consistency = yr.PRAM } }

// Seal makes it the last value of its keys: they can be deleted, and not written again.
func Seal() SetOption { return func(s *setting) { s.Flags |= wire.SetSeals } }

// SecondHolder stores each value above 4 KiB on another node too, so that it survives the loss of any one node.
// If no other node takes the copy, the write fails and the key keeps its value.
func SecondHolder() SetOption { return func(s *setting) { s.Flags |= wire.SetSecondHolder } }

// GetOption says how a read differs from the usual one.
type GetOption func(*reading)

type reading struct {
	wait time.Duration
	part wire.KeyPart
}

// Wait waits up to that time for keys that do not exist yet, or until ctx ends.
func Wait(d time.Duration) GetOption { return func(r *reading) { r.wait = d } }

// Part reads size bytes from offset on; size 0 reads to the end.
func Part(offset, size uint64) GetOption {
	return func(r *reading) { r.part = wire.KeyPart{Offset: offset, Size: size} }
}

// defaultTimeout bounds what the daemon does for a call whose context has no deadline.
const defaultTimeout = time.Minute

// timeout is how long the daemon may take, in milliseconds.
func timeout(ctx context.Context) uint32 {
	left := defaultTimeout
	if at, ok := ctx.Deadline(); ok {
		left = time.Until(at)
	}
	return milliseconds(left)
}

func milliseconds(d time.Duration) uint32 {
	return uint32(min(max((d+time.Millisecond-1)/time.Millisecond, 1), math.MaxInt32))
}

func seconds(d time.Duration) uint32 {
	return uint32(min(max((d+time.Second-1)/time.Second, 0), math.MaxUint32))
}
