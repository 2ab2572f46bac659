package gateway

// The routes of the nodes' own credentials, and of the rotation of the cluster's. No answer has a secret.

import (
	"context"
	"encoding/json"
	"io"
	"net/http"

	"yr/gateway/httpapi"
	"yr/pkg/credential"
	"yr/pkg/yr"
)

// Credentials is implemented by keyring.Service.
type Credentials interface {
	Holders(ctx context.Context) (credential.Holders, error)
	Rotate(ctx context.Context, request credential.Rotation) (credential.Holders, error)
	Revoke(ctx context.Context, node yr.Node) error
	Depart(ctx context.Context, node yr.Node, d credential.Departure) (credential.Departed, error)
}

const (
	listHoldersRoute = "GET " + credential.HoldersPath
	rotateRoute      = "POST " + credential.HoldersPath + "/rotate"
	departRoute      = "POST " + credential.HoldersPath + "/leave"
	revokeNodeRoute  = "DELETE " + credential.HoldersPath + "/nodes/{node}"
)

func credentialRows() []rule {
	return []rule{
		row(listHoldersRoute, admin, clusterWide, "The nodes with a valid credential.").returns(credential.Holders{}),
		row(rotateRoute, admin, clusterWide, "Replace the cluster's token, its authority and the records' key.").
			takes(credential.Rotation{}).returns(credential.Holders{}),
		row(departRoute, admin, clusterWide, "Revoke this node's credential when the node stops.").
			takes(credential.Departure{}).returns(credential.Departed{}),
		row(revokeNodeRoute, admin, clusterWide, "Revoke a node's credential, and give the node up.").returns(object{}),
	}
}

func (g *Gateway) registerCredentials(mux *http.ServeMux) {
	c := g.options.Credentials
	handle := func(route string, serve func(*http.Request) (any, error)) {
		mux.HandleFunc(route, httpapi.JSONHandler(func(r *http.Request) (any, error) {
			if c == nil {
				return nil, yr.E("credentials", yr.ParamInvalid, "temporary nodes and dscli's workers have none of their own; "+
					"stop them, and start them with another token")
			}
			return serve(r)
		}))
	}
	handle(listHoldersRoute, func(r *http.Request) (any, error) { return c.Holders(r.Context()) })
	handle(rotateRoute, func(r *http.Request) (any, error) {
		var request credential.Rotation
		if err := readCredentialsRequest(r, &request); err != nil {
			return nil, err
		}
		return c.Rotate(r.Context(), request)
	})
	handle(departRoute, func(r *http.Request) (any, error) {
		var request credential.Departure
		if err := readCredentialsRequest(r, &request); err != nil {
			return nil, err
		}
		self := g.options.Source.Node()
		if self.Master {
			return nil, yr.E("leave", yr.ParamInvalid, "this node is a master; run `yr masters remove %s`", self.ID)
		}
		return c.Depart(r.Context(), self.ID, request)
	})
	handle(revokeNodeRoute, func(r *http.Request) (any, error) {
		return struct{}{}, c.Revoke(r.Context(), yr.Node(r.PathValue("node")))
	})
}

func readCredentialsRequest(r *http.Request, request any) error {
	body := json.NewDecoder(io.LimitReader(r.Body, 1<<10))
	body.DisallowUnknownFields() // a misspelled revoke_tokens must not leave the tokens valid
	if err := body.Decode(request); err != nil {
		return yr.E("credentials", yr.ParamInvalid, "the body must be a JSON object of this route, or {}: %v", err)
	}
	return nil
}
