package frontend

import (
	"encoding/json"
	"net/http"

	"yr/gateway/answer"
	"yr/gateway/caller"
	"yr/workloads/services"
)

// resolveOnOwner resolves the version in the path. It returns false if it has already responded, by forwarding the request or with an
// error.
func (d *Handler) resolveOnOwner(w http.ResponseWriter, r *http.Request, c *call) bool {
	var responded bool
	var err error
	if c.requested, err = parseName(r.PathValue("urn")); err == nil {
		responded, err = d.forward(w, r, c)
	}
	if err == nil && !responded {
		err = d.route(r, c)
	}
	if err != nil {
		c.fail(w, err)
	}
	return err == nil && !responded
}

// session interrupts or deletes a session.
func (d *Handler) session(w http.ResponseWriter, r *http.Request) {
	c := newCall(r)
	c.Session.ID = r.PathValue("id")
	var err error
	switch {
	case len(c.Session.ID) > services.MaxID:
		err = services.BadRequest.Errorf("the id of a session has at most %d bytes", services.MaxID)
	case !d.resolveOnOwner(w, r, c):
	case r.Method == http.MethodDelete:
		err = d.Services.EndSession(r.Context(), c.URN, c.Function, c.Session.ID)
	default:
		if err = d.Services.Interrupt(r.Context(), c.URN, c.Session.ID); err == nil {
			answer.JSON(w, fields{"message": "Interrupted Success"})
		}
	}
	if err != nil {
		c.fail(w, err)
	}
}

// kill ends an instance.
func (d *Handler) kill(w http.ResponseWriter, r *http.Request) {
	var b struct{ InstanceID string }
	if json.NewDecoder(r.Body).Decode(&b) != nil || b.InstanceID == "" {
		newCall(r).fail(w, services.BadRequest.Errorf(`send JSON: {"instanceID":"…"}`))
		return
	}
	caller.SetAuditSubject(r.Context(), b.InstanceID)
	client, err := d.Clients.ForTenant(r.Context(), tenantOf(r))
	if err == nil {
		err = client.Terminate(r.Context(), b.InstanceID)
	}
	if err != nil {
		answer.Fail(w, err)
		return
	}
	answer.JSON(w, answer.Error{})
}
