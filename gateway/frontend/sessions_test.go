package frontend_test

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
	"yr/test/inprocess/servicetest"
)

func TestASessionStaysWithTheVersionThatItsAliasChoseUntilItIsDeleted(t *testing.T) {
	onNode(t, func(t *testing.T, n *node) {
		n.publish()
		n.setAlias("prod", yr.Alias{Version: "v1", Gray: "v2", Rules: []string{"zone:=:eu"}})
		call := func(parameters string) string {
			return n.post("/default/demo/f:prod/", "{}", "X-Instance-Session", `{"sessionID":"s","sessionTTL":60}`, "X-Invoke-Alias", parameters).ok()
		}
		require.Equal(t, "v2 prod", call("zone=eu"))
		require.Equal(t, "v2 prod", call("zone=us"))

		session := "/serverless/v1/functions/" + servicetest.URN("f", "prod").String() + "/sessions/s"
		n.do(n.request(http.MethodDelete, session, "")).ok()
		n.do(n.request(http.MethodDelete, session, "")).fails(404, 200404)
		n.post(session+"/interrupt", "").fails(404, 200404)
		require.Equal(t, "v1 prod", call("zone=us"))
	})
}

func TestTheTurnsOfASessionContextAreRecordedForkedAndDeleted(t *testing.T) {
	onNode(t, func(t *testing.T, n *node) {
		n.deploy(yr.Service{Contexts: true}, script)
		call := func(context, event string) response {
			return n.post(path, event, "X-Session-Context", `{"sessionCtx":"`+context+`"}`)
		}
		type turn struct{ State, Result, Error string }
		contexts := "/serverless/v1/functions/" + draft.String() + "/session-contexts/"
		turns := func(query string) []turn {
			return decode[struct{ Turns []turn }](t, n.get(contexts+query).ok()).Turns
		}
		first := call("chat", `"hello"`).Header.Get("X-Request-Id")
		call("chat", "raise")
		hello, raised := turn{"COMPLETED", "hello", ""}, turn{"FAILED", "", "the handler raised"}
		require.Equal(t, []turn{hello, raised}, turns("chat/turns"))
		require.Equal(t, []turn{hello}, turns("chat/turns?limit=1"))

		fork := `{"targetSessionCtxId":"copy","turnId":"` + first + `"}`
		n.post(contexts+"chat/fork", fork).ok()
		require.Equal(t, http.StatusBadRequest, n.post(contexts+"chat/fork", fork).StatusCode, "the copy exists")
		call("copy", `"again"`)
		n.do(n.request(http.MethodDelete, contexts+"chat", "")).ok()
		require.Equal(t, http.StatusNotFound, n.get(contexts+"chat").StatusCode)
		require.Equal(t, []turn{hello, {"COMPLETED", "again", ""}}, turns("copy/turns"))
	})
}
