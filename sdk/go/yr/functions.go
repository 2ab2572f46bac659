package yr

import (
	"sync"
	"weak"

	"google.golang.org/protobuf/proto"

	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	core "yr/pkg/yr"
)

// functions are those that a client has called. The daemon knows each by a number, and is told
// again when it was restarted.
type functions struct {
	c *Client

	// mu is held while a number is said for the first time, so that no call with it comes before.
	mu      sync.Mutex
	defined map[string]weakDefinition // by what was said of them
	free    []uint32                  // the numbers of functions that were collected
	sweepAt int                       // the size of defined at which those are looked for
}

// minSweepAt spares programs with few functions the search.
const minSweepAt = 256

// definition is a function's number. The number is not reused while a Function or a call refers to its definition.
type definition struct {
	number uint32
	frame  []byte // its DEFINE
}

type weakDefinition struct {
	definition
	held weak.Pointer[definition] // the copy that its users have
}

// define gives a function its number; the same function and options have the same one.
func (fs *functions) define(f *Function) (*definition, error) {
	options, err := f.c.withCode(f.options).function()
	if err == nil {
		err = fs.c.locate(f.language, options)
	}
	if err != nil {
		return nil, err
	}
	m := &wirepb.Function{Language: string(f.language), Symbol: &wirepb.Symbol{Module: f.module, Name: f.symbol}, Options: options}
	key, err := proto.MarshalOptions{Deterministic: true}.Marshal(m)
	if err != nil {
		return nil, core.E(f.name, core.ParamInvalid, "a name or an option is not UTF-8")
	}
	fs.mu.Lock()
	defer fs.mu.Unlock()
	known, ok := fs.defined[string(key)]
	if !ok {
		m.Number = fs.takeNumber()
		known.definition = definition{m.Number, wire.AppendMessage(nil, wire.Define, 0, m)}
		fs.c.session.Send(0, func(dst []byte) []byte { return append(dst, known.frame...) })
	}
	held := known.held.Value()
	if held == nil {
		held = new(known.definition)
		fs.defined[string(key)] = weakDefinition{known.definition, weak.Make(held)}
	}
	f.definition.Store(held)
	return held, nil
}

func (fs *functions) takeNumber() (number uint32) {
	if len(fs.defined) >= max(fs.sweepAt, minSweepAt) {
		for key, known := range fs.defined {
			if known.held.Value() == nil {
				fs.free = append(fs.free, known.number)
				delete(fs.defined, key)
			}
		}
		fs.sweepAt = 2 * len(fs.defined)
	}
	if len(fs.free) == 0 {
		return fs.c.numbers.take()
	}
	number, fs.free = fs.free[0], fs.free[1:]
	return number
}

// joined says every number again.
func (fs *functions) joined(bool) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	var frames []byte
	for _, known := range fs.defined {
		frames = append(frames, known.frame...)
	}
	fs.c.session.Send(0, func(dst []byte) []byte { return append(dst, frames...) })
}
