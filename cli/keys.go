//go:build linux && !client

package cli

import (
	"cmp"
	"context"
	"errors"
	"io"
	"os"
	"slices"
	"time"

	"yr/pkg/edition"
	"yr/pkg/textfile"
	"yr/pkg/tokens"
	"yr/pkg/yr"
	"yr/sdk/go/datasystem"
)

// Keys opens a session of the data system with the daemon that w means, which is
// one of this machine. The caller closes it.
func (w Where) Keys(ctx context.Context, tenant string) (*datasystem.Client, error) {
	o := datasystem.Options{Tenant: tenant}
	if token := cmp.Or(w.Token, os.Getenv("YR_TOKEN")); tokens.Is(token) {
		o.Token = token
	}
	if w.Address != "" {
		address, err := nodeAddress(w.Address)
		if err != nil {
			return nil, err
		}
		o.Address = address
	} else {
		f, err := w.FindAlive()
		if err != nil {
			return nil, err
		}
		o.Socket = f.Socket
	}
	o.Edition = string(edition.Oldest) // YR_EDITION is for programs, and a node of 0.4.0 knows no other
	return datasystem.Dial(ctx, o)
}

// keyView is a key as lists and scripts see it.
type keyView struct {
	Key         string     `json:"key"`
	Size        uint64     `json:"size"`
	Version     uint64     `json:"version"`
	Mode        string     `json:"mode,omitempty"`
	Consistency string     `json:"consistency,omitempty"`
	Sealed      bool       `json:"sealed,omitempty"`
	Expires     *time.Time `json:"expires,omitempty"`
	References  int        `json:"references,omitempty"`
	Home        string     `json:"home,omitempty"`
	Keeper      string     `json:"keeper,omitempty"`
	Second      string     `json:"second_holder,omitempty"`
}

func viewOf(s datasystem.Stat) keyView {
	v := keyView{
		Key: s.Key, Size: s.Size, Version: s.Version, Mode: s.Mode.String(), Consistency: s.Consistency.String(),
		Sealed: s.Sealed, References: s.References, Home: s.Home, Keeper: cmp.Or(s.Keeper, s.Home), Second: s.SecondHolder,
	}
	if !s.Expires.IsZero() {
		v.Expires = &s.Expires
	}
	return v
}

// ListKeys shows the keys that begin with a prefix, by name; limit 0 is all of them.
func ListKeys(ctx context.Context, c *datasystem.Client, prefix string, limit int, out *Output) error {
	keys := []keyView{}
	more := false
	for s, err := range c.List(ctx, prefix) {
		if err != nil {
			return err
		}
		if more = limit > 0 && len(keys) == limit; more {
			break
		}
		keys = append(keys, keyView{Key: s.Key, Size: s.Size, Version: s.Version})
	}
	slices.SortFunc(keys, func(a, b keyView) int { return cmp.Compare(a.Key, b.Key) })
	return out.Value(keys, func() {
		rows := make([][]any, len(keys))
		for i, k := range keys {
			rows[i] = []any{k.Key, size(k.Size)}
		}
		out.Table([]any{"KEY", "SIZE"}, rows)
		if more {
			out.Printf("there are more than %d; --limit shows others, a prefix fewer\n", limit)
		}
	})
}

// StatKeys shows what is known of keys. One that does not exist is an error, after
// the others are shown.
func StatKeys(ctx context.Context, c *datasystem.Client, names []string, out *Output) error {
	stats, err := c.Stat(ctx, names...)
	if err != nil {
		return err
	}
	keys := []keyView{}
	missing := ""
	for i, s := range stats {
		if s.Version == 0 {
			missing = names[i]
			continue
		}
		keys = append(keys, viewOf(s))
	}
	if len(keys) > 0 {
		if err := out.Value(keys, func() { statTable(keys, out) }); err != nil {
			return err
		}
	}
	if missing != "" {
		return noKey(missing)
	}
	return nil
}

func statTable(keys []keyView, out *Output) {
	rows := make([][]any, len(keys))
	for i, k := range keys {
		ttl := "never"
		if k.Expires != nil {
			ttl = max(time.Until(*k.Expires), 0).Truncate(time.Second).String()
		}
		if k.Second != "" {
			k.Keeper += ", " + k.Second
		}
		rows[i] = []any{k.Key, size(k.Size), k.Mode, k.Consistency, k.Sealed, ttl, k.References, k.Version, k.Home, k.Keeper}
	}
	out.Table([]any{"KEY", "SIZE", "MODE", "CONSISTENCY", "SEALED", "ENDS IN", "REFS", "VERSION", "HOME", "BYTES AT"}, rows)
}

func noKey(key string) error {
	return yr.E("key "+key, yr.ObjectNotFound, "it does not exist; `yr ds keys` lists those that do")
}

// GetKey writes a value as it is.
func GetKey(ctx context.Context, c *datasystem.Client, key string, wait time.Duration, out io.Writer) error {
	v, err := c.View(ctx, key, datasystem.Wait(wait))
	if yr.CodeOf(err) == yr.ObjectNotFound {
		return noKey(key)
	}
	if err != nil {
		return err
	}
	defer v.Release()
	_, err = out.Write(v.Bytes())
	return err
}

// maxValueFile limits a value that the command holds in its memory.
const maxValueFile = 4 << 30

// SetKey binds a key to what source has: a value's text, or a file ("-": what comes
// in) if there is none.
func SetKey(ctx context.Context, c *datasystem.Client, key string, text *string, file string, out *Output, options ...datasystem.SetOption) error {
	var value []byte
	var err error
	switch {
	case text != nil:
		value = []byte(*text)
	case file == "-":
		value, err = textfile.ReadOpen(os.Stdin, maxValueFile)
	default:
		value, err = textfile.ReadRaw(file, maxValueFile)
	}
	if err != nil {
		return yr.Wrap("set "+key, yr.ParamInvalid, err)
	}
	if err := c.Set(ctx, key, value, options...); err != nil {
		return err
	}
	return out.Value(keyView{Key: key, Size: uint64(len(value))}, func() { out.Printf("%s has %s\n", key, size(uint64(len(value)))) })
}

// DeleteKeys deletes keys, those of a prefix too, and says how many there were.
func DeleteKeys(ctx context.Context, c *datasystem.Client, names []string, prefix string, out *Output) error {
	if prefix != "" {
		for s, err := range c.List(ctx, prefix) {
			if err != nil {
				return err
			}
			names = append(names, s.Key)
		}
	}
	there, err := c.Exist(ctx, names...)
	var unavailable datasystem.Failures // a key can be deleted while its value is unreachable
	if err != nil && !errors.As(err, &unavailable) {
		return err
	}
	if err := c.Delete(ctx, names...); err != nil {
		return err
	}
	n := len(unavailable)
	for _, is := range there {
		if is {
			n++
		}
	}
	return out.Value(map[string]int{"deleted": n}, func() { out.Printf("%d deleted\n", n) })
}

// AcceptLoss lets the lost keys of the client's tenant count as missing.
func AcceptLoss(ctx context.Context, c *datasystem.Client, out *Output) error {
	if err := c.AcceptLoss(ctx); err != nil {
		return err
	}
	return out.Value(map[string]bool{"accepted": true}, func() { out.Printf("lost keys now count as missing\n") })
}
