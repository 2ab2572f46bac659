package several

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/gorilla/websocket"
	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
	"yr/test/harness"
)

func TestServicesOnSeveralNodes(t *testing.T) {
	t.Parallel()
	computer := harness.StartComputer(t, 1, 2)
	a, b, c := computer.Nodes[0].Frontend(), computer.Nodes[1].Frontend(), computer.Nodes[2].Frontend()

	// Whichever node is asked, there is one queue, and the instances are spread.
	a.Register("spread", harness.JSON{"maxInstance": 3, "concurrentNum": 1, "idempotent": true})
	var spread []<-chan harness.Answer
	for i, f := range []*harness.Frontend{a, b, c} {
		spread = append(spread, f.Begin("spread", `mark(os.environ["NODE_ID"]) or hold("spread")`))
		a.Marks("spread", i+1)
	}
	for _, n := range computer.Nodes {
		a.Marks(n.Name, 1)
	}
	queued := b.Run("spread", "1", "X-Invoke-Type: async").Field("requestId")
	c.Until("spread", func(v yr.ServiceView) bool { return v.Node == "a" && v.Instances == 3 && v.Queued == 1 })
	require.Contains(t, computer.Nodes[2].MustYr("why", queued), "maxInstance is 3")

	// Another machine needs the token.
	outside := *a
	outside.Address = b.Address
	outside.Run("spread", "1").Fails(401, 200401, "token")

	// An update holds for the next request; streams and WebSockets pass through the nodes between.
	revision := a.Register("owned", nil)
	c.Run("owned", "1").Is("1")
	for n := range 3 {
		update := harness.JSON{"revisionId": revision, "environment": harness.JSON{"N": fmt.Sprint(n)}}
		revision = b.Ask("PUT "+harness.FunctionsPath+"/0@demo@owned", update).Field("function", "revisionId")
		require.Equal(t, fmt.Sprintf("data: %d\n\ndata: [DONE]\n\n", n), b.Run("owned", `write(os.environ["N"])`, "Accept: text/event-stream").OK())
	}
	a.Register("web", harness.JSON{"handler": "webapps.fast", "customResources": harness.JSON{"c": 1}})
	a.Ask("GET /apps/demo/web/docs", nil).OK()
	transport := b.Client.Transport.(*http.Transport)
	dialer := websocket.Dialer{NetDialContext: transport.DialContext, TLSClientConfig: transport.TLSClientConfig}
	socket, _, err := dialer.Dial("wss://"+b.Address+"/apps/demo/web/talk", http.Header{"X-Auth": {harness.Token}})
	require.NoError(t, err)
	defer socket.Close()
	require.NoError(t, socket.WriteMessage(websocket.TextMessage, []byte("ping")))
	_, said, err := socket.ReadMessage()
	require.NoError(t, err)
	require.Equal(t, "ping on c", string(said))

	// c has instances of others, and a queue of its own.
	a.Register("once", nil)
	once, owned := a.Begin("once", `hold("once")`, "X-Pool-Label: NODE_ID:c"), b.Begin("owned", `hold("owned")`)
	a.Marks("once", 1)
	a.Marks("owned", 1)
	a.Free("spread")
	for _, answer := range spread {
		(<-answer).OK()
	}
	require.Equal(t, "completed", c.Result(queued).Field("status"))
	for i := range spread {
		spread[i] = b.Begin("spread", `hold("again")`)
	}
	a.Marks("again", 3)
	computer.Nodes[2].PowerOff()

	a.Run("owned", "1").Is("1")
	(<-owned).Fails(500, 3002, "may have run")
	(<-once).Fails(500, 1007, "may have run")
	a.Marks("again", 4)
	a.Free("again")
	for _, answer := range spread {
		require.NotEqual(t, "c", (<-answer).Field())
	}
	require.Len(t, a.Marks("owned", 1), 1)
	_, _, err = socket.ReadMessage()
	require.Error(t, err)
}
