package yr

// References and handles whose types the compiler checks.

import (
	"context"
	"iter"
	"reflect"
	"runtime"

	"yr/pkg/portable"
	core "yr/pkg/yr"
)

// Future is a [Ref] to a T. It can be a parameter or a result, also inside other values. Future[T]{ref} gives a type
// to any reference.
type Future[T any] struct{ *Ref }

// Get waits for the value.
func (f Future[T]) Get(ctx context.Context) (T, error) { return Get[T](ctx, f.Ref) }

// ScanPortable is how a Future is read from a value.
func (f *Future[T]) ScanPortable(value, _ any) error {
	ref, ok := value.(*Ref)
	if !ok {
		return core.E("value", core.Deserialization, "expected a reference, got %T", value)
	}
	f.Ref = ref
	return nil
}

// Put is [Client.Put] with a type. It refuses a type that would lose a field.
func Put[T any](ctx context.Context, c *Client, value T) (Future[T], error) {
	if err := portable.CheckType(reflect.TypeFor[T]()); err != nil {
		return Future[T]{}, err
	}
	ref, err := c.Put(ctx, value)
	return Future[T]{ref}, err
}

// Range iterates over the items of a generator, which is a function that returns an iterator. See [Each].
func Range[T any](ctx context.Context, call Future[iter.Seq2[T, error]]) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		if call.Ref == nil {
			yield(*new(T), errNoRef)
			return
		}
		items := call.items.Swap(nil)
		if items == nil {
			err := core.E("range", core.ParamInvalid, "only the caller can read a generator, and only once")
			items = newItems(call.c, failed("range", err))
		}
		Each[T](ctx, items)(yield)
	}
}

// Arg is an argument of CallWith: a [Future], whose value goes straight to the worker, or a [Value].
type Arg[T any] interface {
	argument(*T) any
}

func (f Future[T]) argument(*T) any {
	if f.Ref == nil {
		return missingArgument{}
	}
	return f.Ref
}

// missingArgument is a zero Future, which would otherwise arrive as nil.
type missingArgument struct{}

// Value makes an [Arg] of a value that is at hand.
func Value[T any](value T) Arg[T] { return constant[T]{value} }

type constant[T any] struct{ value T }

func (c constant[T]) argument(*T) any { return c.value }

// Handle is an [Instance] of a *T. It can be a parameter or a result, also inside other values.
type Handle[T any] struct{ *Instance }

// Find is [Client.Instance] with a type.
func Find[T any](ctx context.Context, c *Client, name string) (Handle[T], error) {
	instance, err := c.Instance(ctx, name)
	return Handle[T]{instance}, err
}

// ScanPortable is how a Handle is read from a value.
func (h *Handle[T]) ScanPortable(value, client any) error {
	h.Instance = &Instance{}
	return h.Instance.ScanPortable(value, client)
}

// ScanPortable is the inverse of PortableValue.
func (i *Instance) ScanPortable(value, client any) error {
	fields, _ := value.(map[string]any)
	id, _ := fields["instanceID"].(string)
	c, _ := client.(*Client)
	if id == "" || c == nil {
		return core.E("value", core.Deserialization, "expected the handle of an instance, got %T", value)
	}
	language := Python
	if named, _ := fields["targetLanguage"].(string); named != "" {
		language = Language(named)
	}
	found, err := c.InstanceWithID(language, id)
	if err != nil {
		return err
	}
	*i = *found
	i.users.Add(1)
	runtime.AddCleanup(i, c.instances.unuse, i.made)
	runtime.KeepAlive(found)
	return nil
}
