package instances

import (
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
)

func TestTheNumbersOfALinkWrapAroundThoseInUse(t *testing.T) {
	b := &bindings{last: linkNumbers - 1, proxies: map[yr.ID]*Instance{
		yr.NewID(): {proxy: &proxy{number: 1}}, yr.NewID(): {proxy: &proxy{number: 3}},
	}}
	require.Equal(t, []uint32{linkNumbers, 2, 4}, []uint32{b.nextNumber(), b.nextNumber(), b.nextNumber()})
}
