package datasystem

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
	"unsafe"

	"yr/pkg/wire"
	"yr/pkg/yr"
	"yr/sdk/go/session"
)

// Pair is a key and what it is to be bound to.
type Pair struct {
	Key   string
	Value []byte
}

// raw is a key's bytes, for those who only read them: a batch need not copy its keys
// to look at them.
func raw(key string) []byte { return unsafe.Slice(unsafe.StringData(key), len(key)) }

// batchBytes is how much one request holds, so that a long batch keeps both sides busy.
const batchBytes = 1 << 20

// placedBytes is how much shared memory one request fills. The node can spill or evict only what it was sent.
const placedBytes = 16 << 20

// Set binds a key to a value, which is copied. It returns when readers everywhere
// see it (but see [PRAM]).
func (c *Client) Set(ctx context.Context, key string, value []byte, options ...SetOption) error {
	return single(c.SetMany(ctx, []Pair{{key, value}}, options...))
}

// SetMany binds many keys, each for itself: if some fail, the error is a [Failures]
// that names them, and the others are written.
func (c *Client) SetMany(ctx context.Context, pairs []Pair, options ...SetOption) error {
	head, err := c.settings(options)
	if err != nil {
		return err
	}
	var failed Failures
	for len(pairs) > 0 {
		n, size := batch(pairs)
		if err := c.setBatch(ctx, head, pairs[:n], size, &failed); err != nil {
			return err
		}
		pairs = pairs[n:]
	}
	return failed.error()
}

// batch is how many of the pairs go into one request, and how long that will be.
func batch(pairs []Pair) (n, size int) {
	placed := 0
	for i := range pairs {
		next := len(pairs[i].Key) + pairOverhead
		if n := len(pairs[i].Value); n <= wire.MaxInlinePut {
			next += n
		} else {
			placed += n
		}
		if i > 0 && (size+next > batchBytes || placed > placedBytes) || i == yr.MaxKeys {
			return i, size
		}
		size += next
	}
	return len(pairs), size
}

// pairOverhead is what a pair takes in a request beside its bytes, or its place.
const pairOverhead = 40

func (c *Client) setBatch(ctx context.Context, head wire.KeySet, pairs []Pair, size int, failed *Failures) error {
	for i := range pairs {
		if err := yr.CheckKey(raw(pairs[i].Key)); err != nil {
			return err
		}
	}
	head.N = len(pairs)
	for {
		rooms, err := c.place(ctx, pairs)
		if err != nil {
			return err
		}
		life := uint64(0)
		if len(rooms) > 0 {
			life = rooms[0].Life()
		}
		head.Timeout = writeTimeout(ctx, head.Mode, pairs)
		a, err := c.session.Ask(ctx, life, func(dst []byte, corr uint64) []byte {
			dst, at := wire.AppendKeySet(slices.Grow(dst, size+pairOverhead), corr, &head)
			next := 0
			for i := range pairs {
				v := wire.Value{Kind: wire.Inline, Data: pairs[i].Value}
				if len(v.Data) > wire.MaxInlinePut {
					v = wire.Value{Kind: wire.Placed, Place: rooms[next].Place()}
					next++
				}
				dst = wire.AppendKeyWrite(dst, raw(pairs[i].Key), &v, 0, nil)
			}
			return c.endKeys(dst, at)
		}, nil)
		for i := range rooms {
			rooms[i].Published()
		}
		if errors.Is(err, session.ErrBroken) {
			continue // what was placed went with the connection
		}
		if err != nil {
			return err
		}
		return failures(a, failed, func(i uint32) string { return pairs[i].Key })
	}
}

// place writes the large values into shared memory.
func (c *Client) place(ctx context.Context, pairs []Pair) (rooms []session.Room, err error) {
	var values [][]byte
	for i := range pairs {
		value := pairs[i].Value
		if len(value) <= wire.MaxInlinePut {
			continue
		}
		var r session.Room
		if r, err = c.session.Alloc(ctx, uint64(len(value))); err != nil {
			break
		}
		rooms, values = append(rooms, r), append(values, value)
	}
	if err == nil && len(rooms) > 0 {
		err = session.FillAll(rooms, values)
	}
	if err != nil {
		for i := range rooms {
			rooms[i].Drop()
		}
		return nil, err
	}
	return rooms, nil
}

// Get returns a copy of a key's value.
func (c *Client) Get(ctx context.Context, key string, options ...GetOption) ([]byte, error) {
	v, err := c.View(ctx, key, options...)
	if err != nil {
		return nil, err
	}
	if v.held == nil {
		return v.bytes, nil
	}
	defer v.Release()
	return bytes.Clone(v.bytes), nil
}

// View returns a key's value where it lies. The caller releases it.
func (c *Client) View(ctx context.Context, key string, options ...GetOption) (*View, error) {
	vs, err := c.GetMany(ctx, []string{key}, options...)
	if err != nil {
		return nil, err
	}
	return &vs[0], vs[0].Err
}

// GetMany returns the values of many keys where they lie, in the same order; one
// that cannot be read has Err set. The caller releases them.
func (c *Client) GetMany(ctx context.Context, keys []string, options ...GetOption) (Views, error) {
	var how reading
	for _, option := range options {
		option(&how)
	}
	var end time.Time
	if how.wait > 0 {
		end = time.Now().Add(how.wait)
	}
	found := make(Views, 0, len(keys))
	for len(keys) > 0 {
		n := min(len(keys), yr.MaxKeys)
		var err error
		if found, err = c.getBatch(ctx, keys[:n], how.part, end, found); err != nil {
			found.Release()
			return nil, err
		}
		keys = keys[n:]
	}
	return found, nil
}

func (c *Client) getBatch(ctx context.Context, keys []string, part wire.KeyPart, end time.Time, found Views) (Views, error) {
	for _, key := range keys {
		if err := yr.CheckKey(raw(key)); err != nil {
			return found, err
		}
	}
	flags := uint8(0)
	if part != (wire.KeyPart{}) {
		flags = wire.KeyParts
	}
	life := c.session.Life()
	a, err := c.session.AskAgain(ctx, func(dst []byte, corr uint64) []byte {
		wait := uint32(0)
		if left := time.Until(end); !end.IsZero() && left > 0 {
			wait = min(milliseconds(left), timeout(ctx))
		}
		dst, at := wire.AppendKeyGet(dst, flags, corr, wait, len(keys))
		for _, key := range keys {
			if dst = wire.AppendKey(dst, raw(key)); flags != 0 {
				dst = wire.AppendKeyPart(dst, part)
			}
		}
		return c.endKeys(dst, at)
	}, c.unread)
	if err != nil {
		return found, err
	}
	want := len(found) + len(keys)
	err = values(a, func(id yr.ID, v *wire.Value) {
		found = append(found, c.views.of(ctx, id, v, flags != 0))
	})
	if c.session.Life() != life { // a restarted daemon may have reused the places before they were read
		found[want-len(keys):].Release()
		return c.getBatch(ctx, keys, part, end, found[:want-len(keys)])
	}
	if err == nil && len(found) != want {
		err = yr.E("datasystem", yr.FrameMalformed, "%d values came for %d keys", len(found)+len(keys)-want, len(keys))
	}
	return found, err
}

// unread gives back the values of an answer that nobody waits for any more.
func (c *Client) unread(a session.Answer) {
	_ = values(a, func(id yr.ID, v *wire.Value) {
		if v.Kind == wire.Placed {
			c.views.giveBack(id)
		}
	})
}

// values calls f with every value of an answer to KEY_GET.
func values(a session.Answer, f func(id yr.ID, v *wire.Value)) error {
	var v wire.Value
	for _, body := range append(a.More, a.Body) {
		head, rest, err := wire.DecodeKeyValues(body)
		if err != nil {
			return err
		}
		if head.N == 0 && head.Code != 0 {
			return keyError(head.Code, string(head.Text))
		}
		for range head.N {
			var id yr.ID
			if id, rest, err = wire.NextKeyValue(rest, &v); err != nil {
				return err
			}
			f(id, &v)
		}
	}
	return nil
}

// Delete ends keys. One that does not exist counts as deleted.
func (c *Client) Delete(ctx context.Context, keys ...string) error {
	return c.change(ctx, wire.KeyDelete, 0, keys)
}

// Expire ends keys after that time from now, in whole seconds; 0 leaves them as they are.
func (c *Client) Expire(ctx context.Context, after time.Duration, keys ...string) error {
	if after < 0 {
		return badTTL("expire", after)
	}
	return c.change(ctx, wire.KeyExpire, seconds(after), keys)
}

// Refer keeps keys alive for as long as this session refers to them, also those
// that are still to be written. When the last session of the cluster that refers to
// a key lets go, the key is deleted.
func (c *Client) Refer(ctx context.Context, keys ...string) error {
	return c.change(ctx, wire.KeyRefer, 0, keys)
}

// Unrefer takes back Refer.
func (c *Client) Unrefer(ctx context.Context, keys ...string) error {
	return c.change(ctx, wire.KeyUnrefer, 0, keys)
}

// Exist says for each key whether it has a value. If that is unknown for some keys, the error is a [Failures].
func (c *Client) Exist(ctx context.Context, keys ...string) ([]bool, error) {
	there := make([]bool, len(keys))
	err := c.number(ctx, wire.KeyExist, yr.MaxKeysExists, keys, func(i int, _ uint64) { there[i] = true })
	return there, err
}

// Sizes says how many bytes the value of each key has; 0 if there is none.
func (c *Client) Sizes(ctx context.Context, keys ...string) ([]uint64, error) {
	sizes := make([]uint64, len(keys))
	err := c.number(ctx, wire.KeyExist, yr.MaxKeysExists, keys, func(i int, n uint64) { sizes[i] = n })
	return sizes, err
}

// References says how many sessions of the cluster refer to each key.
func (c *Client) References(ctx context.Context, keys ...string) ([]uint64, error) {
	counts := make([]uint64, len(keys))
	err := c.number(ctx, wire.KeyReferences, yr.MaxKeys, keys, func(i int, n uint64) { counts[i] = n })
	return counts, err
}

// change asks for something to be done with keys.
func (c *Client) change(ctx context.Context, what wire.KeyWhat, argument uint32, keys []string) error {
	var failed Failures
	for len(keys) > 0 {
		n := min(len(keys), yr.MaxKeys)
		a, err := c.names(ctx, what, argument, keys[:n])
		if err != nil {
			return err
		}
		if err := failures(a, &failed, func(i uint32) string { return keys[i] }); err != nil {
			return err
		}
		keys = keys[n:]
	}
	return failed.error()
}

// number asks for a number of each key; f is called for those that have one.
func (c *Client) number(ctx context.Context, what wire.KeyWhat, limit int, keys []string, f func(i int, n uint64)) error {
	var failed Failures
	for from := 0; from < len(keys); from += limit {
		a, err := c.names(ctx, what, 0, keys[from:min(from+limit, len(keys))])
		if err != nil {
			return err
		}
		if err := failures(a, &failed, func(i uint32) string { return keys[from+int(i)] }); err != nil {
			return err
		}
		_, outcomes, err := wire.DecodeKeyDone(a.Body)
		if err != nil {
			return err
		}
		for i := range outcomes.Len() {
			if o := outcomes.At(i); o.Code == yr.OK && from+int(o.Index) < len(keys) {
				f(from+int(o.Index), o.Number)
			}
		}
	}
	return failed.error()
}

func (c *Client) names(ctx context.Context, what wire.KeyWhat, argument uint32, keys []string) (session.Answer, error) {
	for _, key := range keys {
		if err := yr.CheckKey(raw(key)); err != nil {
			return session.Answer{}, err
		}
	}
	return c.session.AskAgain(ctx, func(dst []byte, corr uint64) []byte {
		dst, at := wire.AppendKeyAsked(dst, corr, what, argument, len(keys))
		wire.SetKeyAskedTimeout(dst, at, timeout(ctx))
		for _, key := range keys {
			dst = wire.AppendKey(dst, raw(key))
		}
		return wire.EndKeys(dst, at)
	}, nil)
}

// Failures are the keys of a batch that failed. [errors.Is] and [errors.As] look
// into all of them.
type Failures []Failure

// Failure is one key and why it failed.
type Failure struct {
	Key string
	Err error
}

func (f Failures) Error() string {
	if len(f) == 1 {
		return fmt.Sprintf("key %q: %v", f[0].Key, f[0].Err)
	}
	return fmt.Sprintf("%d keys failed, the first is %q: %v", len(f), f[0].Key, f[0].Err)
}

// Unwrap makes the causes visible to errors.Is.
func (f Failures) Unwrap() []error {
	causes := make([]error, len(f))
	for i := range f {
		causes[i] = f[i].Err
	}
	return causes
}

func (f Failures) error() error {
	if len(f) == 0 {
		return nil
	}
	return f
}

// single is the error of a batch of one.
func single(err error) error {
	var f Failures
	if errors.As(err, &f) && len(f) == 1 {
		return f[0].Err
	}
	return err
}

// failures reads a KEY_DONE and appends the keys that failed.
func failures(a session.Answer, failed *Failures, key func(i uint32) string) error {
	head, outcomes, err := wire.DecodeKeyDone(a.Body)
	if err != nil {
		return err
	}
	if head.N == 0 && head.Code != 0 {
		return keyError(head.Code, string(head.Text))
	}
	for i := range outcomes.Len() {
		o, text := outcomes.At(i), ""
		if o.Code == yr.OK {
			continue
		}
		if o.Code == head.Code {
			text = string(head.Text)
		}
		*failed = append(*failed, Failure{key(o.Index), keyError(o.Code, text)})
	}
	return nil
}

// keyError is what the daemon said about a key, with a cause that can be tested for.
func keyError(code yr.Code, text string) error {
	e := &yr.Error{Op: "datasystem", Code: code, Msg: text}
	switch code {
	case yr.ObjectNotFound:
		e.Err = ErrNotFound
	case yr.KeyExists:
		e.Err = ErrExists
	case yr.KeyLost:
		e.Err, e.Msg = ErrKeyLost, cmp.Or(text, "write the key again, or run `yr ds accept-loss`")
	case yr.Unavailable:
		e.Err, e.Msg = ErrUnavailable, cmp.Or(text, yr.UnavailableReason())
	}
	if e.Msg == "" && e.Err == nil {
		e.Msg = code.String()
	}
	return e
}

// writeTimeout is timeout, with a second more for each 10 MB that are written through if ctx has no deadline.
func writeTimeout(ctx context.Context, mode yr.WriteMode, pairs []Pair) uint32 {
	waitsForCopy := mode == WriteThrough || mode == Durable || mode == Replicated
	if _, bounded := ctx.Deadline(); bounded || !waitsForCopy {
		return timeout(ctx)
	}
	left := defaultTimeout
	for i := range pairs {
		left += time.Duration(len(pairs[i].Value)) * (time.Second / 10_000_000)
	}
	return milliseconds(left)
}
