//go:build long

package operator

// The tenants' client. It keeps writing numbers to every kind of store, and knows which of them each store must have.

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"yr/test/harness"
	"yr/test/harness/lab"
)

// The stores. The application "site" has the files, and "ledger" all others.
const (
	files         = "files"
	durableStream = "durable"
	secret        = "secret" // its requests store nothing, so they show only whether the service answers
)

var stores = []string{"keys", "actor", "tasks", "replicated", durableStream, files}

// writeInterval leaves most of two cores to the procedures.
const writeInterval = 150 * time.Millisecond

// contents is what the test knows about one store.
type contents struct {
	acknowledged map[int]string // with their receipts
	attempted    map[int]bool
}

type tenant struct {
	token    string
	password string // its secret, which differs from that of a removed tenant of its name
	stores   map[string]contents
}

func (t tenant) clone() tenant {
	t.stores = maps.Clone(t.stores)
	for name, c := range t.stores {
		t.stores[name] = contents{maps.Clone(c.acknowledged), maps.Clone(c.attempted)}
	}
	return t
}

// tally is what the client has seen since the beginning of a procedure.
type tally struct {
	failures map[string][]error       // by store
	longest  map[string]time.Duration // of a write
}

type client struct {
	life *life
	http *http.Client
	urls atomic.Pointer[[]string] // of the running nodes
	last atomic.Int64             // the last number that was written

	stop    context.CancelFunc // nil while the client pauses
	writers sync.WaitGroup

	mu    sync.Mutex // guards tally, and the contents of the stores
	tally tally
}

func newClient(l *life, host *lab.Host) *client {
	transport := &http.Transport{
		DialContext:       func(ctx context.Context, _, address string) (net.Conn, error) { return host.Dial(ctx, address) },
		TLSClientConfig:   &tls.Config{InsecureSkipVerify: true}, //nolint:gosec // rotations replace the authority
		DisableKeepAlives: true,
	}
	c := &client{life: l, http: &http.Client{Transport: transport}}
	c.takeTally()
	return c
}

// resume starts a writer for each tenant.
func (c *client) resume() {
	if c.stop != nil {
		return
	}
	var ctx context.Context
	ctx, c.stop = context.WithCancel(context.Background())
	targets := slices.Concat(stores, []string{secret})
	if siteMegabytes > 0 {
		targets = []string{files}
	}
	for name, t := range c.life.tenants {
		c.writers.Go(func() {
			for ticks := time.Tick(writeInterval); ctx.Err() == nil; <-ticks {
				c.write(name, t, targets[rand.IntN(len(targets))]) //nolint:gosec // no secret
			}
		})
	}
}

// close ends the writers, and waits for their requests.
func (c *client) close() {
	if c.stop != nil {
		c.stop()
		c.writers.Wait()
		c.stop = nil
	}
}

func (c *client) takeTally() (t tally) {
	c.mu.Lock()
	defer c.mu.Unlock()
	t, c.tally = c.tally, tally{map[string][]error{}, map[string]time.Duration{}}
	return t
}

func (c *client) write(name string, t tenant, store string) error {
	number, known := int(c.last.Add(1)), t.stores[store]
	if store != secret {
		c.mu.Lock()
		known.attempted[number] = true
		c.mu.Unlock()
	}
	began := time.Now()
	response, err := c.request(name, t, harness.JSON{"store": store, "write": number})
	c.mu.Lock()
	defer c.mu.Unlock()
	c.tally.longest[store] = max(c.tally.longest[store], time.Since(began).Round(time.Millisecond))
	switch {
	case err != nil:
		c.tally.failures[store] = append(c.tally.failures[store], err)
	case store != secret:
		known.acknowledged[number] = response.Receipt
	case response.Receipt != t.password:
		c.life.t.Errorf("tenant %s has the secret %q instead of %q", name, response.Receipt, t.password)
	}
	return err
}

// check reads a store while no writer runs. It fails unless the store has all acknowledged numbers, and only attempted ones.
func (c *client) check(name string, t tenant, store string) error {
	known := t.stores[store]
	receipts := append([]string{}, slices.Collect(maps.Values(known.acknowledged))...)
	response, err := c.request(name, t, harness.JSON{"store": store, "receipts": receipts})
	if err != nil {
		return err
	}
	lost := slices.DeleteFunc(slices.Sorted(maps.Keys(known.acknowledged)), func(n int) bool {
		return slices.Contains(response.Numbers, n)
	})
	foreign := slices.DeleteFunc(response.Numbers, func(n int) bool { return known.attempted[n] })
	if len(lost)+len(foreign) > 0 {
		return &wrongContents{fmt.Sprintf("%s of tenant %s lacks %v, and has %v that nobody wrote", store, name, lost, foreign)}
	}
	return nil
}

// wrongContents is the error of a read that has succeeded.
type wrongContents struct{ text string }

func (w *wrongContents) Error() string { return w.text }

type response struct {
	Receipt string
	Numbers []int
}

// request acts as a load balancer: it takes a node that is ready, and another one if that refuses the connection.
func (c *client) request(name string, t tenant, event harness.JSON) (r response, err error) {
	application := "ledger"
	if event["store"] == files || event["store"] == "ballast" {
		application = "site"
	}
	body, _ := json.Marshal(event)
	urls := *c.urls.Load()
	err = errors.New("no node is ready")
	for _, i := range rand.Perm(len(urls)) {
		if _, err := c.send(time.Second, http.MethodGet, urls[i]+"/health/ready", "", nil); err != nil {
			continue
		}
		var text []byte
		text, err = c.send(harness.Patience/2, http.MethodPost, fmt.Sprintf("%s/invocations/%s/%s/web/", urls[i], name, application), t.token, body)
		if err == nil {
			return r, json.Unmarshal(text, &r)
		}
		if !errors.Is(err, errNotConnected) {
			break
		}
	}
	return r, err
}

var errNotConnected = errors.New("no connection")

func (c *client) send(timeout time.Duration, method, url, token string, body []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, method, url, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	if token != "" {
		request.Header.Set("Authorization", "Bearer "+token)
	}
	answer, err := c.http.Do(request)
	if dial := new(net.OpError); errors.As(err, &dial) && dial.Op == "dial" {
		return nil, errors.Join(errNotConnected, err)
	}
	if err != nil {
		return nil, err
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	if answer.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s: status %d: %s", url, answer.StatusCode, text)
	}
	return text, err
}
