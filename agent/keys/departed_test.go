package keys_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/agent/keys"
)

func TestEndedNodesAreForgottenAndMayReturn(t *testing.T) {
	w := newWorld(1, 2)
	settle := func() { require.True(t, w.until(time.Minute, w.settled), w.describe()) }
	for i := range 3 {
		machine := w.add(fmt.Sprint("p", i))
		settle()
		machine.kill()
		w.run(10 * time.Second)
		w.leader.giveUp(machine)
		w.run(5 * time.Second)
		w.leader.clock.CatchUp(w.leader.clock.At(w.now).Add(keys.ForgetNodesAfter).UnixMicro(), w.now)
		w.run(5 * time.Second)
	}
	back := w.member("p0")
	back.table, back.blank = keys.NewMemory(), true
	back.start()
	settle()
	require.Equal(t, 3, w.nodes[0].Remembered())
}
