package launch

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/agent/launch/language"
)

func TestReleasedNodesRejectAnImage(t *testing.T) {
	var released struct{ language.Packages }
	require.NoError(t, json.Unmarshal([]byte(RuntimeEnv{MemoryLimit: 128}.String()), &released))
	text := RuntimeEnv{Image: "busybox"}.String()
	require.Error(t, json.Unmarshal([]byte(text), &released))
	parsed, err := ParseRuntimeEnv(text)
	require.NoError(t, err)
	require.True(t, parsed.Contained() && parsed.None())
}
