package client

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/bench/figures"
	"yr/sdk/go/yr"
	"yr/test/harness"
)

const floats = 10 << 20 // 80 MiB

type Thing struct{}

func One(context.Context) (int, error)                         { return 1, nil }
func NewThing(context.Context) (*Thing, error)                 { return &Thing{}, nil }
func (*Thing) One(context.Context) (int, error)                { return 1, nil }
func (*Thing) Len(_ context.Context, x []float64) (int, error) { return len(x), nil }

// BenchmarkGoToGo compares calls from Go to Go with the echo, and with calls from C++ to C++ on the same node.
func BenchmarkGoToGo(b *testing.B) {
	ctx, cluster, floor := context.Background(), harness.Start(b), newFloor(b)
	client, err := yr.Open(ctx, yr.Options{Socket: cluster.Session.Socket})
	require.NoError(b, err)
	defer client.Close()
	thing, err := yr.Create0(ctx, client, NewThing, yr.InvokeOptions{Memory: 1000})
	require.NoError(b, err)
	remotes := []yr.Remote0[int]{yr.Func0(client, One), yr.Method0(thing, (*Thing).One)}
	inCpp := buildCpp(b, cluster)
	var bare side
	var ours, theirs [2]side // of a function and a method
	for round := range figures.Rounds() + 1 {
		if round == 1 {
			bare, ours, theirs = side{}, [2]side{}, [2]side{}
		}
		floor.measure(b, &bare)
		var cpp [2]float64
		_, err := fmt.Sscan(cluster.Command(inCpp...).MustEnd(), &cpp[0], &cpp[1])
		require.NoError(b, err)
		for i, remote := range remotes {
			theirs[i].p50 = append(theirs[i].p50, cpp[i])
			call := func() error {
				one := remote.Call(ctx)
				defer one.Release()
				_, err := one.Get(ctx)
				return err
			}
			for range warmUp {
				require.NoError(b, call())
			}
			ours[i].latencies(b, call)
		}
	}
	var many [2]side
	for i, remote := range remotes {
		for range figures.Rounds() {
			measure(b, &many[i], func(ctx context.Context) *yr.Ref { return remote.Call(ctx).Ref })
		}
	}
	t := figures.NewTable(os.Stdout)
	t.Row("echo between two processes, p50", "us", bare.p50, nil, "")
	for i, name := range []string{"function", "method"} {
		t.Row("Go "+name+" called and awaited, p50", "us", ours[i].p50, over(ours[i].p50, bare.p50), "x echo; at most 3")
		t.Row("the same in C++", "us", theirs[i].p50, over(ours[i].p50, theirs[i].p50), "Go / C++; at most 1")
		t.Row("Go "+name+" in batches of 1000", "/s", many[i].rate, nil, "")
		t.Row("Go "+name+" from 1000 goroutines", "/s", many[i].together, nil, "")
	}
	passed, copied := measureSlice(b, yr.Method1(thing, (*Thing).Len))
	t.Row("80 MiB of float64 as an argument", "ms", passed, over(passed, copied), "x memcpy")
	t.Print()
}

// warmUp calls precede the measured ones, here and in calls.cpp.
const warmUp = 10_000

func measureSlice(b *testing.B, length yr.Remote1[[]float64, int]) (passed, copied []float64) {
	const warmRounds = 4 // until the worker's heap has its size
	from, to := make([]float64, floats), make([]float64, floats)
	for i := range from {
		from[i] = float64(i)
	}
	for range warmRounds + figures.Rounds() {
		copied = append(copied, 1000/rate(b, 1, func() error { copy(to, from); return nil }))
		passed = append(passed, 1000/rate(b, 1, func() error { return length.Call(b.Context(), from).Wait(b.Context()) }))
	}
	return passed[warmRounds:], copied[warmRounds:]
}

// buildCpp returns the command line of testdata/calls.cpp.
func buildCpp(b *testing.B, cluster *harness.Cluster) []string {
	const build = `cd "$1"; mkdir lib
		c++ -std=c++17 -O2 -fPIC -isystem "$2/include" -c "$3"
		c++ calls.o "$2/lib/libyr-api.so" -Wl,-rpath,"$2/lib" -pthread -o calls
		c++ calls.o "$2/lib/libyr-api.so" -Wl,-rpath,"$2/lib" -shared -o lib/libcalls.so`
	dir, root := b.TempDir(), harness.Root()
	cluster.Command("sh", "-ec", build, "sh", dir, root+"/build/cpp/sdk", root+"/bench/client/testdata/calls.cpp").MustEnd()
	return []string{"env", "YR_LOG_PATH=" + dir, filepath.Join(dir, "calls"), "--codePath=" + filepath.Join(dir, "lib")}
}
