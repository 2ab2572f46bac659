package ports_test

import (
	"context"
	"fmt"
	"net"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"yr/pkg/durable/engine"
	"yr/pkg/functions"
	"yr/pkg/yr"
	"yr/workloads/services/ports"
)

// cluster has the ports 1 to 4. Its sockets are entries of a map, so that the tests can run on virtual time.
type cluster struct {
	t        *testing.T
	records  *engine.Memory
	registry *functions.Registry
	bound    sync.Map // by address

	restricted bool // requests have a tenant's token
}

type socket struct {
	net.Listener
	closed chan struct{}
	unbind func()
}

func (s socket) Accept() (net.Conn, error) {
	<-s.closed
	return nil, net.ErrClosed
}

func (s socket) Close() error {
	s.unbind()
	close(s.closed)
	return nil
}

func inCluster(t *testing.T, test func(*testing.T, *cluster)) {
	synctest.Test(t, func(t *testing.T) {
		c := &cluster{t: t, records: engine.NewMemory()}
		require.NoError(t, c.records.Open(t.Context()))
		c.registry = functions.New(functions.Options{Records: c.records, Restricted: func(context.Context) bool { return c.restricted }})
		require.NoError(t, c.registry.Open(t.Context()))
		t.Cleanup(func() {
			require.NoError(t, c.registry.Close(context.Background()))
			require.NoError(t, c.records.Close(context.Background()))
		})
		test(t, c)
	})
}

func (c *cluster) listen(address string) (net.Listener, error) {
	if _, taken := c.bound.LoadOrStore(address, true); taken {
		return nil, syscall.EADDRINUSE
	}
	return socket{closed: make(chan struct{}), unbind: func() { c.bound.Delete(address) }}, nil
}

func (c *cluster) isBound(address string) bool {
	synctest.Wait()
	_, ok := c.bound.Load(address)
	return ok
}

func (c *cluster) node(hosts ...string) *ports.Ports {
	p := ports.New(ports.Options{First: 1, Last: 4, Hosts: hosts, Listen: c.listen, Registry: c.registry, Records: c.records})
	p.Open()
	c.t.Cleanup(func() { require.NoError(c.t, p.Close()) })
	return p
}

func urn(name string) yr.URN {
	return yr.URN{Tenant: yr.DefaultTenant, Name: yr.ServiceName("demo", name)}.Draft()
}

func (c *cluster) deploy(node *ports.Ports, name string) int {
	number, _, err := node.Assign(c.t.Context(), urn(name))
	require.NoError(c.t, err)
	require.NoError(c.t, c.registry.Register(c.t.Context(), &yr.Function{
		URN: urn(name).String(), Kind: yr.KindService, Runtime: "python3", Handler: "web.app", CodePath: "/code",
		CPU: 500, Memory: 500, Service: yr.Service{Port: number},
	}))
	synctest.Wait()
	return number
}

func (c *cluster) undeploy(name string) {
	u := urn(name)
	u.Version = ""
	require.NoError(c.t, c.registry.Delete(c.t.Context(), u))
	synctest.Wait()
}

func TestAPortIsOpenOnEveryNodeWhileItsApplicationExists(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		a, b := c.node("a", "loopback"), c.node("b", "loopback")
		require.Equal(t, 1, c.deploy(a, "shop"))
		c.node("late")
		require.Equal(t, urn("shop").String(), b.Function(1).URN)
		addresses := []string{"a:1", "b:1", "late:1", "loopback:1"}
		for _, address := range addresses {
			require.True(t, c.isBound(address), address)
		}
		c.undeploy("shop")
		require.Nil(t, a.Function(1))
		for _, address := range addresses {
			require.False(t, c.isBound(address), address)
		}
	})
}

func TestANameKeepsItsPortUntilNoOtherIsLeft(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		a := c.node("a")
		c.deploy(a, "shop")
		c.undeploy("shop")
		time.Sleep(2 * time.Hour)
		require.Equal(t, []int{2, 1, 3}, []int{c.deploy(a, "blog"), c.deploy(a, "shop"), c.deploy(a, "wiki")})
		_, _, err := a.Assign(t.Context(), urn("unfinished"))
		require.NoError(t, err)
		c.undeploy("shop")
		_, _, err = a.Assign(t.Context(), urn("chat"))
		require.ErrorContains(t, err, "values.frontend.app_ports")
		time.Sleep(2 * time.Hour)
		require.Equal(t, []int{1, 4}, []int{c.deploy(a, "chat"), c.deploy(a, "mail")})
	})
}

func TestConcurrentDeploymentsGetDifferentPorts(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		nodes, numbers := []*ports.Ports{c.node("a"), c.node("b")}, make([]int, 4)
		var deploying sync.WaitGroup
		for i := range numbers {
			deploying.Go(func() {
				var err error
				numbers[i], _, err = nodes[i%2].Assign(t.Context(), urn(fmt.Sprint("app", i)))
				assert.NoError(t, err)
			})
		}
		deploying.Wait()
		require.ElementsMatch(t, []int{1, 2, 3, 4}, numbers)
	})
}

func TestAPortOfAnotherProgramIsSkippedOrAwaited(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		a, b := c.node("a", "loopback"), c.node("b")
		c.bound.Store("loopback:1", true)
		c.bound.Store("b:2", true)
		require.Equal(t, 2, c.deploy(a, "shop"))
		require.False(t, c.isBound("a:1"))

		number, warning, err := b.Assign(t.Context(), urn("shop"))
		require.NoError(t, err)
		require.Equal(t, 2, number)
		require.Contains(t, warning, "address already in use")
		c.bound.Delete("b:2")
		time.Sleep(time.Minute)
		require.True(t, c.isBound("b:2"))
	})
}

func TestOnlyAnAdministratorGivesAPortToAnotherTenant(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		a, other := c.node("a"), urn("shop")
		other.Tenant, c.restricted = "lab", true
		for _, name := range []string{"shop", "blog", "wiki", "chat"} {
			c.deploy(a, name)
		}
		time.Sleep(2 * time.Hour)
		c.undeploy("shop")
		_, _, err := a.Assign(t.Context(), other)
		require.ErrorContains(t, err, "values.frontend.app_ports")
		c.restricted = false
		_, warning, err := a.Assign(t.Context(), other)
		require.NoError(t, err)
		require.Contains(t, warning, "port 1 was another tenant's")
	})
}
