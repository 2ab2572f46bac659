package harness

import (
	"context"
	_ "embed" // handlers.py, webapps.py
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/certs"
	"yr/pkg/edition"
	"yr/pkg/yr"
)

var (
	//go:embed handlers.py
	handlers string
	//go:embed webapps.py
	webapps string
)

// FunctionsPath is where functions are registered.
const FunctionsPath = "/serverless/v1/functions"

// JSON is an object.
type JSON = map[string]any

// A Frontend asks a node's port for services as curl does on that machine. It uses HTTPS and sends the token where
// the edition requires them.
type Frontend struct {
	Address string
	Code    string // the folder with handlers.py and webapps.py, where handlers leave their marks
	Client  *http.Client

	c      *Cluster
	scheme string
	own    []string // addresses of the frontend and the meta service; tests also set Address to other ports
}

// Frontend returns a client of the node.
func (c *Cluster) Frontend() *Frontend {
	join := c.Session.ClusterInfo.ForJoin
	transport := &http.Transport{MaxIdleConnsPerHost: 64}
	if c.host != nil {
		transport.DialContext = func(ctx context.Context, _, address string) (net.Conn, error) { return c.host.Dial(ctx, address) }
	}
	c.t.Cleanup(transport.CloseIdleConnections)
	f := &Frontend{
		c: c, Address: net.JoinHostPort(join["agent.ip"], join["frontend.port"]), Client: &http.Client{Transport: transport, Timeout: 2 * Patience},
		Code: Folder(c.t, map[string]string{"handlers.py": handlers, "webapps.py": webapps}),
	}
	f.scheme, f.own = "http", []string{f.Address, net.JoinHostPort(join["agent.ip"], join["meta_service.port"])}
	if c.host != nil && c.Session.TLS {
		f.scheme, transport.TLSClientConfig = "https", certs.PinOf(c.StoredToken()).Client()
	}
	return f
}

// URL returns the URL of Address.
func (f *Frontend) URL() string { return f.scheme + "://" + f.Address }

// needsToken reports whether the edition would refuse a local user's request as it is.
func (f *Frontend) needsToken(r *http.Request) bool {
	isExposed := f.c.host != nil || f.c.Session.PublicURL != ""
	hasToken := r.Header.Get("Authorization")+r.Header.Get("X-Auth")+r.URL.Query().Get("token") != "" ||
		len(r.CookiesNamed("iam_token")) > 0
	return slices.Contains(f.own, f.Address) && isExposed && f.c.Edition.Has(edition.LocalToken) && !hasToken
}

// An Answer has the status 0, and the error as its body, if there was none.
type Answer struct {
	Status int
	Header http.Header
	Body   string

	t testing.TB
}

// Open sends "METHOD /path" with headers "Name: value". A body that is no string or reader becomes JSON.
func (f *Frontend) Open(ctx context.Context, request string, body any, headers ...string) (*http.Response, error) {
	reader, ok := body.(io.Reader)
	if text, isText := body.(string); isText {
		reader = strings.NewReader(text)
	} else if !ok && body != nil {
		text, _ := json.Marshal(body)
		reader = strings.NewReader(string(text))
	}
	method, path, _ := strings.Cut(request, " ")
	r, err := http.NewRequestWithContext(ctx, method, f.URL()+path, reader)
	if err != nil {
		return nil, err
	}
	for _, header := range headers {
		name, value, _ := strings.Cut(header, ": ")
		if r.Header.Set(name, value); name == "Host" {
			r.Host = value
		}
	}
	if f.needsToken(r) {
		r.Header.Set("X-Auth", f.c.StoredToken())
	}
	return f.Client.Do(r)
}

// Ask is Open with the whole answer read.
func (f *Frontend) Ask(request string, body any, headers ...string) Answer {
	t := f.c.t
	r, err := f.Open(t.Context(), request, body, headers...)
	if err != nil {
		return Answer{Body: err.Error(), t: t}
	}
	defer r.Body.Close()
	text, err := io.ReadAll(r.Body)
	if err != nil {
		return Answer{Body: err.Error(), t: t}
	}
	return Answer{r.StatusCode, r.Header, string(text), t}
}

// Describe is what registers a function of the service demo; it runs handlers.run unless more says otherwise.
func (f *Frontend) Describe(name string, more JSON) JSON {
	body := JSON{"name": "0@demo@" + name, "kind": "faas", "runtime": "python3", "handler": "handlers.run", "codePath": f.Code}
	maps.Copy(body, more)
	return body
}

// Register registers it, and returns its revision.
func (f *Frontend) Register(name string, more JSON) string {
	f.c.t.Helper()
	return f.Ask("POST "+FunctionsPath, f.Describe(name, more)).Field("function", "revisionId")
}

// Invocation is the request that calls a function of the service demo.
func Invocation(name string) string { return "POST /invocations/default/demo/" + name + "/" }

// Run has handlers.run evaluate an expression.
func (f *Frontend) Run(name, expression string, headers ...string) Answer {
	return f.Ask(Invocation(name), JSON{"run": expression}, headers...)
}

// Begin is Run in the background.
func (f *Frontend) Begin(name, expression string, headers ...string) <-chan Answer {
	done := make(chan Answer, 1)
	go func() { done <- f.Run(name, expression, headers...) }()
	return done
}

// Marks waits until handlers have left at least n marks of a name, and returns their pids.
func (f *Frontend) Marks(name string, n int) (pids []string) {
	f.c.t.Helper()
	Eventually(f.c.t, fmt.Sprint(n, " marks ", name), func() (bool, string) {
		text, _ := os.ReadFile(filepath.Join(f.Code, name))
		pids = strings.Fields(string(text))
		return len(pids) >= n, string(text)
	})
	return pids
}

// Free lets the handlers go on that hold for a name.
func (f *Frontend) Free(name string) {
	require.NoError(f.c.t, os.WriteFile(filepath.Join(f.Code, name+".free"), nil, 0o600))
}

// Until waits until something holds of the draft of a function.
func (f *Frontend) Until(name string, holds func(yr.ServiceView) bool) {
	f.c.t.Helper()
	Eventually(f.c.t, "the state of "+name, func() (bool, string) {
		var page struct{ Items []yr.ServiceView }
		a := f.Ask("GET /yr/v1/services", nil, f.Token())
		_ = json.Unmarshal([]byte(a.Body), &page)
		for _, v := range page.Items {
			if v.Name == "demo/"+name && v.Version == "latest" {
				return holds(v), fmt.Sprintf("%+v", v)
			}
		}
		return false, a.Body
	})
}

// Result waits for the end of an asynchronous call.
func (f *Frontend) Result(id string) (a Answer) {
	f.c.t.Helper()
	Eventually(f.c.t, "the result", func() (bool, string) {
		a = f.Ask("GET "+FunctionsPath+"/async-results/"+id, nil)
		return a.Status == http.StatusOK && a.Field("status") != "running", a.Body
	})
	return a
}

// Token is the header with the cluster's token.
func (f *Frontend) Token() string { return "Authorization: Bearer " + f.c.StoredToken() }

// StoredToken returns the token in the node's data directory.
func (c *Cluster) StoredToken() string {
	token, _ := os.ReadFile(filepath.Join(c.Session.DataDir, "token"))
	return strings.TrimSpace(string(token))
}

// OK returns the body of a success.
func (a Answer) OK() string {
	a.t.Helper()
	require.Equal(a.t, 2, a.Status/100, "%d %.1000s", a.Status, a.Body)
	return a.Body
}

// Is says what JSON a success must have.
func (a Answer) Is(want string) {
	a.t.Helper()
	require.JSONEq(a.t, want, a.OK())
}

// Field returns a part of a success, by names and indices.
func (a Answer) Field(path ...any) string {
	a.t.Helper()
	var v any
	require.NoError(a.t, json.Unmarshal([]byte(a.OK()), &v))
	for _, step := range path {
		if name, ok := step.(string); ok {
			require.Contains(a.t, v, name)
			v = v.(JSON)[name]
		} else {
			v = v.([]any)[step.(int)]
		}
	}
	return fmt.Sprint(v)
}

// Fails says what status, code and text a failure must have.
func (a Answer) Fails(status, code int, text string) {
	a.t.Helper()
	var said struct {
		Code    int
		Message string
	}
	_ = json.Unmarshal([]byte(a.Body), &said)
	require.Equal(a.t, []int{status, code}, []int{a.Status, said.Code}, "%.1000s", a.Body)
	require.Contains(a.t, said.Message, text)
}
