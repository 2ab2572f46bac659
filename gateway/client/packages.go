package client

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"yr/pkg/packages"
	"yr/pkg/yr"
)

// Zips of code.

// transferTimeout is enough for the largest package at 1.2 Mbit/s.
const transferTimeout = 30 * time.Minute

func packagePath(uri string) string {
	protocol, name, _ := strings.Cut(uri, "://")
	return "/api/packages/" + url.PathEscape(protocol) + "/" + url.PathEscape(name)
}

// Upload stores a zip in the cluster, unless it is already there, and returns its URI.
// tenant is whose workers will use it. It may be empty.
func (c *Client) Upload(ctx context.Context, tenant yr.Tenant, zip []byte) (string, error) {
	uri, query := packages.URIOf(zip), url.Values{}
	if tenant != "" && tenant != yr.DefaultTenant {
		query.Set("tenant", string(tenant))
	}
	if err := c.at.Get(ctx, packagePath(uri), query, nil); !errors.Is(err, yr.ObjectNotFound) {
		return uri, err
	}
	ctx, cancel := context.WithTimeout(ctx, transferTimeout)
	defer cancel()
	resp, err := c.at.Send(ctx, http.MethodPut, packagePath(uri), query, zip)
	if err != nil {
		return "", err
	}
	return uri, resp.Body.Close()
}

// Download returns the zip of a package.
func (c *Client) Download(ctx context.Context, uri string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, transferTimeout)
	defer cancel()
	resp, err := c.at.Stream(ctx, http.MethodGet, packagePath(uri), url.Values{"download": {"1"}})
	if err != nil {
		return nil, err
	}
	defer func() { _ = resp.Body.Close() }()
	zip, err := io.ReadAll(io.LimitReader(resp.Body, packages.MaxBytes))
	return zip, yr.Wrap("download "+uri, yr.Communication, err)
}

// DeletePackage removes a package. The code is KeyExists if a function needs it.
func (c *Client) DeletePackage(ctx context.Context, uri string) error {
	return c.at.Do(ctx, http.MethodDelete, packagePath(uri), nil, nil)
}
