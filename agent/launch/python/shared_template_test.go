package python

import (
	"testing"

	"github.com/stretchr/testify/require"

	"yr/agent/launch/language"
)

func TestOnlyTheSDKsPreloadsShareATemplateBetweenInstancesAndFunctions(t *testing.T) {
	for modules, shared := range map[string]bool{"yr.ray._installed,pandas": true, "pandas": false} {
		p := new(Python)
		function := p.Template(&language.Spec{Env: map[string]string{preloadVariable: modules}})
		instance := p.Template(&language.Spec{Env: map[string]string{
			preloadVariable: modules, "GRACEFUL_SHUTDOWN_TIME": "60", "YR_ASYNCIO_MAX_CONCURRENCY": "8",
		}})
		require.Equal(t, shared, function.Key == instance.Key, modules)
	}
}
