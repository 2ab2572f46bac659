package traces

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strconv"
	"strings"
	"testing"

	"yr/bench/figures"
	"yr/test/harness"
)

// caller makes empty calls in batches of 1000 for half a second whenever it is told to.
const caller = `
yr.init()

@yr.invoke
def nothing():
    pass

for round in sys.stdin:
    begun, calls = time.perf_counter(), 0
    while time.perf_counter() - begun < 0.5:
        calls += len(yr.get([nothing.invoke() for _ in range(1000)]))
    say(f"round {round.strip()}:", calls / (time.perf_counter() - begun))
`

// BenchmarkTracing has a node for each setting, and measures them in turns. The second one without tracing shows the noise.
func BenchmarkTracing(b *testing.B) {
	collector := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { _, _ = io.Copy(io.Discard, r.Body) }))
	defer collector.Close()
	sampled := func(ratio float64) []string {
		return []string{"--enable_trace", "true", "--trace_config", fmt.Sprintf(`{"sampleRatio":%g,"otlpHttpExporter":{"enable":true,"endpoint":%q}}`, ratio, collector.URL)}
	}
	sides := []struct {
		name         string
		flags        []string
		program      *harness.Program
		rates, ratio []float64
	}{{name: "off"}, {name: "off, another node"}, {name: "1 % sampled", flags: sampled(0.01)}, {name: "all sampled", flags: sampled(1)}}
	for i := range sides {
		sides[i].program = harness.Start(b, sides[i].flags...).Python(caller)
	}
	const warmUp = 2
	for round := range warmUp + 5*figures.Rounds() {
		for i := range sides {
			s := &sides[i]
			s.program.Tell(strconv.Itoa(round))
			_, said, _ := strings.Cut(s.program.Says(fmt.Sprintf("round %d:", round)), ": ")
			rate, err := strconv.ParseFloat(said, 64)
			if err != nil {
				b.Fatal(err)
			}
			if round >= warmUp {
				s.rates = append(s.rates, rate)
				s.ratio = append(s.ratio, rate/sides[0].rates[round-warmUp])
			}
		}
	}
	table := figures.NewTable(os.Stdout)
	for _, s := range sides {
		table.Row(s.name, "calls/s", s.rates, s.ratio, "")
		s.program.Kill()
	}
	table.Print()
}
