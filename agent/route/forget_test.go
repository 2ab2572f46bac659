package route_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/wire"
	"yr/pkg/yr"
)

func TestASuccessorIsKnownOnlyWhileItHasObjects(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, nodes := newLab(t, cores(1), cores(1), cores(1))
		l.withKeys()
		home, others := nodes[0], nodes[1:]
		maker, heir, late := home.readerAs(yr.RoleData), others[0].reader(), others[1].reader()
		id := maker.put(mib)
		read := func(d *reader) {
			time.Sleep(time.Second)
			d.send(wire.AppendIDs(nil, wire.Retain, 0, []yr.ID{id}))
			require.EqualValues(t, mib, d.get(id).Place.Length)
		}
		forgetHome := func() {
			for _, n := range others {
				time.Sleep(time.Second)
				n.current().Forget(map[yr.Node]yr.Tag{home.name: id.Tag()}, func(yr.Node) {})
			}
		}
		read(heir)
		l.drain(home)
		time.Sleep(5 * time.Second)
		l.kill(home)

		forgetHome()
		read(late)
		heir.release(id)
		late.release(id)
		forgetHome()
		for _, n := range others {
			require.Empty(t, n.current().Successors(), n.name)
		}
	})
}
