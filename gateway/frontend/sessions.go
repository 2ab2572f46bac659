package frontend

import (
	"encoding/json"
	"net/http"

	"yr/gateway/httpapi"
	"yr/workloads/services"
)

// resolveOnOwner resolves the version in the path. It returns false if it has already responded, by forwarding the request or with an
// error.
func (h *Handler) resolveOnOwner(w http.ResponseWriter, r *http.Request, c *call) bool {
	var responded bool
	var err error
	if c.requested, err = parseName(r.PathValue("urn")); err == nil {
		responded, err = h.forward(w, r, c)
	}
	if err == nil && !responded {
		err = h.route(r, c)
	}
	if err != nil {
		c.fail(w, err)
	}
	return err == nil && !responded
}

// session interrupts or deletes a session.
func (h *Handler) session(w http.ResponseWriter, r *http.Request) {
	c := newCall(r)
	c.Session.ID = r.PathValue("id")
	var err error
	switch {
	case len(c.Session.ID) > services.MaxID:
		err = services.BadRequest.Errorf("the id of a session has at most %d bytes", services.MaxID)
	case !h.resolveOnOwner(w, r, c):
	case r.Method == http.MethodDelete:
		err = h.Services.EndSession(r.Context(), c.URN, c.Function, c.Session.ID)
	default:
		if err = h.Services.Interrupt(r.Context(), c.URN, c.Session.ID); err == nil {
			httpapi.JSON(w, fields{"message": "Interrupted Success"})
		}
	}
	if err != nil {
		c.fail(w, err)
	}
}

// kill ends an instance.
func (h *Handler) kill(w http.ResponseWriter, r *http.Request) {
	var b struct{ InstanceID string }
	if json.NewDecoder(r.Body).Decode(&b) != nil || b.InstanceID == "" {
		newCall(r).fail(w, services.BadRequest.Errorf(`send JSON: {"instanceID":"…"}`))
		return
	}
	httpapi.SetAuditSubject(r.Context(), b.InstanceID)
	client, err := h.Client(r.Context(), httpapi.HeaderTenant(r))
	if err == nil {
		err = client.Terminate(r.Context(), b.InstanceID)
	}
	if err != nil {
		httpapi.Fail(w, err)
		return
	}
	httpapi.JSON(w, httpapi.Error{})
}
