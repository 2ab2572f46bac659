package rest

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"io"
	"net/http"
	"net/url"
	"time"

	"yr/gateway/httpapi"
	"yr/pkg/httpclient"
	"yr/pkg/yr"
)

const (
	queryTimeout     = 20 * time.Second
	maxQueryResponse = 16 << 20
)

// Prometheus is the server that PromQL is passed to.
type Prometheus struct {
	Address string                      // host:port; empty: there is none
	TLS     func() (*tls.Config, error) // nil: plain HTTP
}

// query returns Prometheus's own response, with its status.
func (p Prometheus) query(w http.ResponseWriter, r *http.Request) {
	if p.Address == "" {
		httpapi.NotOffered(w, "no Prometheus is configured; set values.dashboard.prometheus.address, or read /metrics")
		return
	}
	status, body, err := p.fetch(r.Context(), r.URL.Query().Get("query"))
	if err != nil {
		fail(w, codeFrontend, yr.Wrap("ask Prometheus at "+p.Address, yr.Communication, err))
		return
	}
	httpapi.Write(w, status, body)
}

func (p Prometheus) fetch(ctx context.Context, query string) (status int, body json.RawMessage, err error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	target := url.URL{Scheme: "http", Host: p.Address, Path: "/api/v1/query", RawQuery: url.Values{"query": {query}}.Encode()}
	var options httpclient.Options
	if p.TLS != nil {
		target.Scheme = "https"
		if options.TLS, err = p.TLS(); err != nil {
			return 0, nil, err
		}
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, target.String(), http.NoBody)
	if err != nil {
		return 0, nil, err
	}
	response, err := httpclient.New(options).Transport.RoundTrip(request)
	if err != nil {
		return 0, nil, err
	}
	defer func() { _ = response.Body.Close() }()
	err = json.NewDecoder(io.LimitReader(response.Body, maxQueryResponse)).Decode(&body)
	return response.StatusCode, body, err
}
