package tests

import (
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/tokens"
	core "yr/pkg/yr"
	"yr/sdk/go/datasystem"
	"yr/sdk/go/yr"
	"yr/test/harness"
)

// breakingProxy forwards connections, and cuts each one when it has carried some MB in one direction.
func breakingProxy(t *testing.T, target string) (address string, connections *atomic.Int64) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { _ = listener.Close() })
	connections = new(atomic.Int64)
	forward := func(to, from net.Conn) {
		_, _ = io.CopyN(to, from, 3_000_001)
		_ = to.Close()
		_ = from.Close()
	}
	go func() {
		for {
			driver, err := listener.Accept()
			if err != nil {
				return
			}
			connections.Add(1)
			if node, err := net.Dial("tcp", target); err == nil {
				go forward(node, driver)
				go forward(driver, node)
			} else {
				_ = driver.Close()
			}
		}
	}()
	return listener.Addr().String(), connections
}

func TestADriverOnABreakingNetwork(t *testing.T) {
	c := start(t, "--tls=false")
	open(t, yr.Options{Socket: c.Session.Socket}) // uploads this binary, which is more than a connection carries
	address, connections := breakingProxy(t, c.Address())
	ctx, client := open(t, yr.Options{Address: address, Remote: true, Token: c.StoredToken()})
	data, large := client.Data(), pattern(5<<20)

	t.Run("objects", func(t *testing.T) {
		object, err := yr.Put(ctx, client, large)
		require.NoError(t, err)
		require.Equal(t, large, get(t, object))
	})
	t.Run("keys", func(t *testing.T) {
		require.NoError(t, data.Set(ctx, "set", large))
		buffer, err := data.Create(ctx, "made", len(large))
		require.NoError(t, err)
		copy(buffer.Bytes(), large)
		require.NoError(t, buffer.Publish(ctx))
		for _, key := range []string{"set", "made"} {
			part, err := data.View(ctx, key, datasystem.Part(300_000, 300_000))
			require.NoError(t, err)
			whole, err := data.Get(ctx, key)
			require.NoError(t, err)
			require.Equal(t, large, whole)
			require.Equal(t, large[300_000:600_000], part.Bytes())
		}
	})
	t.Run("streams", func(t *testing.T) {
		consumer, err := data.Consumer(ctx, "orders", "billing")
		require.NoError(t, err)
		producer, err := data.Producer(ctx, "orders", datasystem.StreamOptions{})
		require.NoError(t, err)
		for _, size := range []int{3, 600_000, 5000} {
			require.NoError(t, producer.Send(ctx, large[:size]))
			elements, err := consumer.Receive(ctx, 1, 1)
			require.NoError(t, err)
			require.Equal(t, large[:size], elements[0].Data)
		}
	})
	t.Run("calls, also through a crash", func(t *testing.T) {
		countThrough(ctx, t, client, 1, func() { crash(t, c) })
	})
	require.Greater(t, connections.Load(), int64(5))
}

func TestTokensAndTLS(t *testing.T) {
	c := start(t, "--tls")
	address, token := "https://"+c.Address(), c.StoredToken()
	for text, o := range map[string]yr.Options{
		"the token is not this cluster's": {Address: address, Token: "wrong"},
		"needs a token":                   {Address: address, TLS: &tls.Config{InsecureSkipVerify: true}}, //nolint:gosec // the test's own node
		"unknown authority":               {Address: address, Token: token, TLS: &tls.Config{}},
		"begin its address with https://": {Address: strings.Replace(address, "https", "http", 1), Token: token},
	} {
		o.Remote = true
		_, err := yr.Open(t.Context(), o)
		require.ErrorContains(t, err, text)
	}

	home := t.TempDir()
	c.Env = append(c.Env, "XDG_CONFIG_HOME="+home, "YR_TOKEN="+token)
	c.Command(harness.Binary(t), "login", address).MustEnd()
	t.Setenv("XDG_CONFIG_HOME", home)
	ctx, client := open(t, yr.Options{Remote: true})
	require.Equal(t, 3, get(t, yr.Func2(client, Add).Call(ctx, 1, 2)))
	response, err := client.Session().HTTP(ctx, http.MethodGet, "/yr/v1/nodes", nil, nil)
	require.NoError(t, err)
	nodes, _ := io.ReadAll(response.Body)
	require.Contains(t, string(nodes), string(c.Session.Node))

	require.NoError(t, client.Data().Set(ctx, "key", []byte("of the default tenant")))
	tenant, err := datasystem.Dial(ctx, datasystem.Options{Remote: true, Token: c.Issue("shop", tokens.Developer, 600).Text})
	require.NoError(t, err)
	defer tenant.Close()
	_, err = tenant.Get(ctx, "key")
	require.ErrorIs(t, err, core.ObjectNotFound)
}
