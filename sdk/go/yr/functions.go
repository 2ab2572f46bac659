package yr

import (
	"slices"
	"sync"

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
	numbers map[string]uint32 // by what was said of them
	defined []byte            // the DEFINE frames of all of them
}

// number gives a function its number; the same function and options have the same one.
func (fs *functions) number(f *Function) (uint32, error) {
	options, err := f.c.withCode(f.options).function()
	if err == nil {
		err = fs.c.locate(f.language, options)
	}
	if err != nil {
		return 0, err
	}
	m := &wirepb.Function{Language: string(f.language), Symbol: &wirepb.Symbol{Module: f.module, Name: f.symbol}, Options: options}
	key, err := proto.MarshalOptions{Deterministic: true}.Marshal(m)
	if err != nil {
		return 0, core.E(f.name, core.ParamInvalid, "a name or an option is not UTF-8")
	}
	fs.mu.Lock()
	defer fs.mu.Unlock()
	number := fs.numbers[string(key)]
	if number == 0 {
		number = fs.c.numbers.take()
		m.Number = number
		frame := wire.AppendMessage(nil, wire.Define, 0, m)
		fs.numbers[string(key)] = number
		fs.defined = append(fs.defined, frame...)
		fs.c.session.Send(0, func(dst []byte) []byte { return append(dst, frame...) })
	}
	f.number.Store(number)
	return number, nil
}

// joined says every number again.
func (fs *functions) joined(bool) {
	fs.mu.Lock()
	frames := slices.Clone(fs.defined)
	fs.mu.Unlock()
	fs.c.session.Send(0, func(dst []byte) []byte { return append(dst, frames...) })
}
