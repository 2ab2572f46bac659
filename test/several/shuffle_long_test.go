//go:build long

package several

import (
	"fmt"
	"testing"

	"yr/test/harness"
)

const shuffleUntilTold = `
import threading

PARTS = 9
SIZES = [10, 100_000, 500_000]

def on(number):
    return yr.InvokeOptions(cpu=100, memory=128, custom_resources={"abc"[number % 3]: 1}, max_instances=1, retry_times=5)

def piece(turn, row, column):
    return bytes([turn % 256, row * PARTS + column]) * SIZES[(row // 3 + column) % 3]

@yr.invoke(return_nums=PARTS)
def split(turn, row):
    pieces = [piece(turn, row, column) for column in range(PARTS)]
    return [[yr.put(p)] for p in pieces] if row % 2 else pieces

@yr.invoke
def wrong_rows(turn, column, *pieces):
    pieces = (yr.get(p[0], 40) if isinstance(p, list) else p for p in pieces)
    return [row for row, p in enumerate(pieces) if p != piece(turn, row, column)]

yr.init()
told = threading.Thread(target=input, daemon=True)
told.start()
turn = 0
while told.is_alive():
    columns = zip(*[split.options(on(row)).invoke(turn, row) for row in range(PARTS)])
    results = [wrong_rows.options(on(k)).invoke(turn, k, *column) for k, column in enumerate(columns)]
    del columns
    try:
        wrong = yr.get(results, 50)
    except yr.YRTimeoutError:
        os.system("for what in calls workers objects; do yr --log-dir-prefix . list $what; done")
        raise
    assert wrong == [[]] * PARTS, wrong
    turn += 1
    say("turn", turn)
`

func TestLongRunningShufflesSurviveCrashesOfDaemons(t *testing.T) {
	c := harness.StartComputer(t, 1, 2, "-s", "values.shared_memory_num=16")
	program := c.Node("b").Python(shuffleUntilTold)
	for round := range 28 {
		program.Says(fmt.Sprint("turn ", 3*round+1))
		program.Pause(round * 13) // Each crash meets another phase of the shuffle.
		crashDaemons(c, []string{"a", "b", "c", "a b", "b c", "a c", "a b c"}[round%7])
		c.Whole()
	}
	program.Tell("stop")
	program.MustEnd()
	awaitNoObjects(c)
}
