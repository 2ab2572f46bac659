// The fixed part of Go's program. model.py describes the words.
package main

import (
	"context"
	"encoding/hex"
	"fmt"
	"math"
	"os"
	"reflect"
	"strconv"
	"strings"
	"time"

	"yr/sdk/go/actors"
	"yr/sdk/go/tasks"
	"yr/sdk/go/yr"
)

type handlers struct {
	act func(ctx context.Context, action string, index int, language, place, text string) (string, error)
	put func(ctx context.Context, text string) (*yr.Ref, error)
}

var records = map[int]handlers{}

func add[T any](index int) {
	records[index] = handlers{actOn[T], func(ctx context.Context, text string) (*yr.Ref, error) {
		return yr.FromContext(ctx).Put(ctx, parse[T](text))
	}}
}

func act(ctx context.Context, action string, index int, language, place, text string) (string, error) {
	return records[index].act(ctx, action, index, language, place, text)
}

func put(ctx context.Context, index int, text string) ([]*yr.Ref, error) {
	ref, err := records[index].put(ctx, text)
	return []*yr.Ref{ref}, err
}

func actOn[T any](ctx context.Context, action string, index int, language, place, text string) (string, error) {
	client := yr.FromContext(ctx)
	call := func(name string, argument any) *yr.Ref {
		module := map[string]string{"java": "values.Generated", "python": "generated"}[language]
		function := client.FunctionIn(yr.Language(language), module, fmt.Sprint(name, index))
		return function.With(yr.InvokeOptions{Registered: place}).Call(ctx, argument)
	}
	switch action {
	case "pass":
		return yr.Get[string](ctx, call("show", parse[T](text)))
	case "fetch":
		return shown(yr.Get[T](ctx, call("make", text)))
	case "take":
		return inPython[string](ctx, place, action, append(make([]any, index), parse[T](text))...)
	}
	return shown(inPython[T](ctx, place, action, text))
}

func inPython[R any](ctx context.Context, place, name string, arguments ...any) (result R, err error) {
	if place == "actor" {
		return actors.Call[R](ctx, actors.Named(yr.FromContext(ctx), "Desk", "go"), name, arguments...)
	}
	run, err := tasks.Find[R](yr.FromContext(ctx), "values", name).Start(ctx, arguments...)
	if err != nil {
		return result, err
	}
	return run.Result(ctx)
}

type Holder[T any] struct{ Kept T }

func (h *Holder[T]) Keep(ctx context.Context, text string) (int, error) {
	h.Kept = parse[T](text)
	return os.Getpid(), yr.SaveState(ctx)
}

func (h *Holder[T]) Show() string { return show(h.Kept) }

func shown(value any, err error) (string, error) { return show(value), err }

func show(value any) string { return words(reflect.ValueOf(value)) }

func words(v reflect.Value) string {
	switch value := v.Interface().(type) {
	case time.Time:
		if value.IsZero() {
			return "null"
		}
		return fmt.Sprint(value.UnixNano())
	case string, []byte:
		return fmt.Sprintf("x%x", value)
	case bool:
		return map[bool]string{false: "0", true: "1"}[value]
	}
	var text string
	switch v.Kind() {
	case reflect.Pointer:
		if v.IsNil() {
			return "null"
		}
		return words(v.Elem())
	case reflect.Float32, reflect.Float64:
		return fmt.Sprint(int64(math.Float64bits(v.Float())))
	case reflect.Struct:
		for _, field := range v.Fields() {
			text += " " + words(field)
		}
		return "record" + text
	case reflect.Slice, reflect.Map:
		for key, item := range v.Seq2() {
			if v.Kind() == reflect.Map {
				text += " " + words(key)
			}
			text += " " + words(item)
		}
		return fmt.Sprint(v.Len()) + text
	}
	return fmt.Sprint(v.Int())
}

func parse[T any](text string) T {
	rest := strings.Fields(text)
	return read(reflect.TypeFor[T](), &rest).Interface().(T)
}

// read leaves empty slices and maps nil, as most programs do.
func read(t reflect.Type, rest *[]string) reflect.Value {
	v, word := reflect.New(t).Elem(), (*rest)[0]
	if t.Kind() == reflect.Pointer && word != "null" {
		return read(t.Elem(), rest).Addr()
	}
	*rest = (*rest)[1:]
	number, _ := strconv.ParseInt(word, 10, 64)
	data, _ := hex.DecodeString(word[1:])
	switch kind := t.Kind(); {
	case word == "null":
	case t == reflect.TypeFor[time.Time]():
		v.Set(reflect.ValueOf(time.Unix(0, number).In(time.FixedZone("JST", 9*3600))))
	case t == reflect.TypeFor[[]byte]():
		v.SetBytes(append([]byte(nil), data...))
	case kind == reflect.String:
		v.SetString(string(data))
	case kind == reflect.Bool:
		v.SetBool(number != 0)
	case v.CanFloat():
		v.SetFloat(math.Float64frombits(uint64(number)))
	case v.CanInt():
		v.SetInt(number)
	case kind == reflect.Struct:
		for _, field := range v.Fields() {
			field.Set(read(field.Type(), rest))
		}
	case kind == reflect.Slice:
		for range number {
			v.Set(reflect.Append(v, read(t.Elem(), rest)))
		}
	case number > 0:
		v.Set(reflect.MakeMap(t))
		for range number {
			v.SetMapIndex(read(t.Key(), rest), read(t.Elem(), rest))
		}
	}
	return v
}

func main() {
	yr.Register(act, put)
	yr.Main(func() { panic("this program is only a worker") })
}
