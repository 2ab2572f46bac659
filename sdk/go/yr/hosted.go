package yr

// The instance that a worker hosts: its methods, its saved state and its end.

import (
	"context"
	"encoding"
	"errors"
	"reflect"
	"sync"

	"yr/pkg/portable"
	"yr/pkg/wire"
	core "yr/pkg/yr"
	"yr/sdk/go/datasystem"
)

// ShutdownHook is an instance that is told when its worker stops. ctx ends with [InvokeOptions].Grace.
type ShutdownHook interface {
	OnShutdown(ctx context.Context)
}

// StateConverter is an instance that can read the saved state of an earlier build. ConvertState is called only if that
// state does not fit the instance's type. decode reads it into a pointer to any other type, and fails if that cannot hold it.
//
// Before an upgrade, it is also called on a zero value, in a worker that then exits. So it should only set fields.
type StateConverter interface {
	ConvertState(decode func(earlier any) error) error
}

// binaryState is an instance that serializes itself.
type binaryState interface {
	encoding.BinaryMarshaler
	encoding.BinaryUnmarshaler
}

type hosted struct {
	id      core.ID
	data    *datasystem.Client
	object  reflect.Value // a pointer
	methods map[string]*routine
	saving  sync.Mutex // so that an older state never replaces a newer one
}

// host makes an instance of a constructor's result. After a restart, the saved state is loaded into it.
func (w *worker) host(constructor *routine, object reflect.Value) (*hosted, error) {
	if object.Kind() != reflect.Pointer || object.IsNil() {
		return nil, core.E(constructor.name, core.ParamInvalid, "a constructor must return a pointer that is not nil")
	}
	h := &hosted{id: core.ID(w.assignment.GetInstanceId()), data: w.c.data, object: object, methods: map[string]*routine{}}
	for method, bound := range object.Methods() {
		h.methods[method.Name] = newRoutine(object.Type().Elem().String(), method.Name, bound)
	}
	h.methods[wire.SaveMethod] = newRoutine("", "save state", reflect.ValueOf(h.save))
	if w.assignment.GetRestarts() > 0 {
		if err := w.c.loadState(w.ctx, h.id, object, false); err != nil {
			return nil, core.Wrap("load the saved state", core.Deserialization, err)
		}
	}
	return h, nil
}

func (h *hosted) method(name []byte) (*routine, error) {
	if h == nil {
		return nil, core.E(string(name), core.InstanceExited, "the instance's constructor has failed")
	}
	if r := h.methods[string(name)]; r != nil {
		return r, nil
	}
	return nil, core.E(string(name), core.UserCodeLoad, "%s has no exported method of this name", h.object.Type())
}

// SaveState saves the instance whose method has got ctx, and returns when the state is on disk. When the instance is
// restarted or moved, its constructor runs again, and then the state is loaded into the new value. A field that
// the state lacks, because an earlier build has saved it, keeps the constructor's value.
//
// The state consists of the fields, which must be exported or have the tag `yr:"-"`, and cannot include references.
// If the type has MarshalBinary and UnmarshalBinary, those are used instead. Nothing may change the instance meanwhile.
func SaveState(ctx context.Context) error {
	c := FromContext(ctx)
	if c == nil || c.worker.hosted.Load() == nil {
		return core.E("save state", core.ParamInvalid, "only a method can save its instance; pass the method's context")
	}
	return core.Wrap("save state", core.ParamInvalid, c.worker.hosted.Load().save(ctx))
}

func (h *hosted) save(ctx context.Context) (err error) {
	h.saving.Lock()
	defer h.saving.Unlock()
	var state []byte
	if own, ok := h.object.Interface().(binaryState); ok {
		state, err = own.MarshalBinary()
	} else if err = portable.CheckType(h.object.Type()); err == nil {
		state, err = FromContext(ctx).stateWriter().AppendSerialized(nil, h.object.Interface(), nil)
	}
	if err != nil {
		return err
	}
	return h.data.SaveState(ctx, h.id, state)
}

// loadState puts the saved state of an instance into an object. With isStrict, no edition lets it drop a field.
func (c *Client) loadState(ctx context.Context, instance core.ID, object reflect.Value, isStrict bool) error {
	state, err := c.data.LoadState(ctx, instance)
	if errors.Is(err, datasystem.ErrNotFound) {
		return nil
	}
	if err != nil {
		return err
	}
	if own, ok := object.Interface().(binaryState); ok {
		return own.UnmarshalBinary(state)
	}
	reader := c.reader
	reader.ReplacesFields = true
	converter, converts := object.Interface().(StateConverter)
	if isStrict || converts {
		reader.OnLoss = refuseLoss
	}
	constructed := reflect.New(object.Type().Elem()).Elem()
	constructed.Set(object.Elem())
	portable.ClearOmitted(object.Elem())
	err = reader.Serialized(state, object.Interface())
	if err == nil || !converts {
		return err
	}
	object.Elem().Set(constructed)
	return converter.ConvertState(func(earlier any) error { return reader.Serialized(state, earlier) })
}

// checkOthersState reads the state of the instance that is to get this build, without running the constructor.
func (w *worker) checkOthersState(constructor *routine, instance string) error {
	id, err := core.ParseID(instance)
	if err != nil || constructor.result == nil || constructor.result.Kind() != reflect.Pointer {
		return core.E(constructor.name, core.ParamInvalid, "it is no constructor of instance %s", instance)
	}
	return w.c.loadState(w.ctx, id, reflect.New(constructor.result.Elem()), true)
}

// shutDown saves an instance that moves to another node, and runs its hook.
func (h *hosted) shutDown(ctx context.Context, moves bool) (err error) {
	if moves {
		err = h.save(ctx)
	}
	if hook, ok := h.object.Interface().(ShutdownHook); ok {
		hook.OnShutdown(ctx)
	}
	return err
}
