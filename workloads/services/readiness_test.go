package services

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	core "yr/pkg/yr"
)

func TestAProbeNamesTheCommandsOwnAddressAlsoInAContainer(t *testing.T) {
	contained := containerPrefix + strings.Repeat("i", core.IDLen) + "port40001"
	for _, socket := range []string{"port40001" + strings.Repeat("f", 23), contained} {
		require.Equal(t, "127.0.0.1:40001", commandAddress(socket))
	}
}
