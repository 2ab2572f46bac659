package functions

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
)

func TestMessagesGetTheNamesThatTheUserTyped(t *testing.T) {
	const message = "sn:cn:yrk:acme:function:0@my-shop@web:latest: raise maxInstance of 0@a@b:v1."
	require.Equal(t, "my-shop/web: raise max of a/b:v1.", WithNamesOf(&yr.Function{Application: "my-shop"}, message))
	require.Equal(t, "my-shop/web: raise --max of a/b:v1.", WithFlagNames(message))
	require.Equal(t, []string{"sn:cn:yrk:acme:function:0@my-shop@web:latest", "0@a@b", "maxInstance"}, APINames(message))
	require.Equal(t, message, WithNamesOf(&yr.Function{}, message))
}

func TestAHealthCheckMustSuitItsService(t *testing.T) {
	one := yr.Bounds{Min: 1}
	for want, s := range map[string]yr.Service{
		"keep one of ready-path":                {ReadyPath: "/", ReadyEvent: "1"},
		"ready-command and no-port describe":    {ReadyCommand: "true"},
		"replace ready-path with ready-command": {Command: "x", NoPort: true, Instances: one, ReadyPath: "/"},
		"a command takes no events":             {Command: "x", ReadyEvent: "1"},
		"write JSON":                            {ReadyEvent: "ping"},
		"the length of ready-event is 4097":     {ReadyEvent: strings.Repeat("1", 4097)},
		"the length of ready-command is 4097":   {Command: "x", ReadyCommand: strings.Repeat("x", 4097)},
		"min-uptime describes":                  {Command: "x", MinUptime: 1},
		"below initializer-timeout":             {Command: "x", NoPort: true, Instances: one, MinUptime: 300},
	} {
		err := checkService(s.WithDefaults())
		require.Error(t, err, want)
		require.Contains(t, WithProjectNames(err.Error()), want)
	}
}
