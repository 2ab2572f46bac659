package frontend

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/gateway/frontend/spool"
	"yr/pkg/edition"
	"yr/pkg/yr"
)

func TestWhichBodiesAreBuffered(t *testing.T) {
	newest := map[string]string{edition.Variable: "0.5"}
	wsgi := &yr.Function{Service: yr.Service{Interface: yr.InterfaceWSGI}, Environment: newest}
	asgi := &yr.Function{Service: yr.Service{Interface: yr.InterfaceASGI}, Environment: newest}
	command := &yr.Function{Service: yr.Service{Command: "serve"}, Environment: newest}
	oldWSGI, oldCommand := &yr.Function{Service: wsgi.Service}, &yr.Function{Service: command.Service}
	declared := &yr.Function{Service: yr.Service{Interface: yr.InterfaceASGI, Buffer: new(true)}}
	for name, c := range map[string]struct {
		f        *yr.Function
		length   int64
		header   http.Header
		buffered bool
	}{
		"the largest body":               {command, spool.MaxBody, nil, true},
		"a larger body":                  {wsgi, spool.MaxBody + 1, nil, false},
		"WSGI without a length":          {wsgi, -1, nil, true},
		"a command without a length":     {command, -1, nil, false},
		"ASGI":                           {asgi, 1, nil, false},
		"declared, without a length":     {declared, -1, nil, true},
		"declared, a stream of gRPC":     {declared, -1, http.Header{"Content-Type": {"application/grpc-web"}}, false},
		"edition 0.4, 1 MiB":             {oldWSGI, 1 << 20, nil, true},
		"edition 0.4, more":              {oldWSGI, 1<<20 + 1, nil, false},
		"edition 0.4, without a length":  {oldWSGI, -1, nil, false},
		"edition 0.4, with Expect":       {oldWSGI, 1, http.Header{"Expect": {"100-continue"}}, false},
		"edition 0.4, body of a command": {oldCommand, 1, nil, false},
	} {
		require.Equal(t, c.buffered, buffersUpload(&http.Request{ContentLength: c.length, Header: c.header}, c.f), name)
	}
	require.EqualValues(t, 1<<30, downloadLimit(http.Header{"Content-Length": {"1073741824"}}, wsgi))
	require.Zero(t, downloadLimit(http.Header{"Content-Length": {"1073741825"}}, wsgi))
	require.EqualValues(t, 64<<20, downloadLimit(nil, wsgi))
	require.Zero(t, downloadLimit(http.Header{"Content-Type": {"text/event-stream; charset=utf-8"}}, declared))
}
