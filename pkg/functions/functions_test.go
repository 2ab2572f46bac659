package functions

import (
	"context"
	"testing"
	"time"

	"github.com/rs/zerolog"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"yr/pkg/durable"
	"yr/pkg/durable/engine"
	"yr/pkg/yr"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const hello = "sn:cn:yrk:default:function:0-mine-hello:$latest"

func open(t *testing.T, opt Options) *Registry {
	opt.Log = zerolog.Nop()
	r := New(opt)
	require.NoError(t, r.Open(t.Context()))
	t.Cleanup(func() { require.NoError(t, r.Close(context.Background())) })
	return r
}

func records(t *testing.T) durable.Store {
	s := engine.NewMemory()
	require.NoError(t, s.Open(t.Context()))
	t.Cleanup(func() { _ = s.Close(context.Background()) })
	return s
}

func TestEveryNodeKnowsWhatOneNodesFileNames(t *testing.T) {
	store := records(t)
	other := open(t, Options{Node: "b", Records: store})
	own := yr.Function{URN: hello, Kind: yr.KindSDK, Runtime: "python3.11", CodePath: "/code"}
	first := open(t, Options{Node: "a", Records: store, HasFile: true, Own: []yr.Function{own}})
	own.From, own.History = "a", first.List()[0].History
	require.Equal(t, []yr.Function{own}, first.List())
	require.Eventually(t, func() bool { f, err := other.Find(hello); return err == nil && f.CodePath == "/code" }, 10*time.Second, time.Millisecond)
}

func TestFunctionsOutliveTheirNodeUntilItsFileNamesThemNoMore(t *testing.T) {
	store := records(t)
	own := []yr.Function{{URN: hello}}
	urns := func(r *Registry) (list []string) {
		for _, f := range r.List() {
			list = append(list, f.URN)
		}
		return list
	}
	rows := []struct {
		name string
		opt  Options
		want []string
	}{
		{"with the file", Options{Node: "a", HasFile: true, Own: own}, []string{hello}},
		{"started without a file", Options{Node: "a"}, []string{hello}},
		{"another node with a file of its own", Options{Node: "b", HasFile: true}, []string{hello}},
		{"with a file that is empty", Options{Node: "a", HasFile: true}, nil},
	}
	for _, row := range rows {
		t.Run(row.name, func(t *testing.T) {
			row.opt.Records = store
			require.Equal(t, row.want, urns(open(t, row.opt)))
		})
	}
}

func TestAFunctionThatIsNotThere(t *testing.T) {
	r := open(t, Options{Node: "a", Own: []yr.Function{{URN: hello}}})
	_, err := r.Find("sn:cn:yrk:default:function:0-mine-other:$latest")
	require.Equal(t, yr.FunctionNotFound, yr.CodeOf(err))
	require.ErrorContains(t, err, "0-mine-other:$latest is not registered; there are "+hello)
	_, err = r.Find("hello")
	require.Equal(t, yr.ParamInvalid, yr.CodeOf(err))
}

func TestTheDefaultServiceNeedsNoFile(t *testing.T) {
	r := open(t, Options{Node: "a"})
	for name, runtime := range map[string]string{"py311": "python3.11", "py39": "python3.9", "py": "python3", "default": "python3", "cpp": "cpp11", "java": "java1.8"} {
		f, err := r.Find("sn:cn:yrk:default:function:0-defaultservice-" + name + ":$latest")
		require.NoError(t, err)
		require.Equal(t, runtime, f.Runtime)
	}
	_, err := r.Find("sn:cn:yrk:default:function:0-defaultservice-cobol:$latest")
	require.Equal(t, yr.FunctionNotFound, yr.CodeOf(err))
}
