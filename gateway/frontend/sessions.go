package frontend

import (
	"encoding/json"
	"net/http"

	"yr/gateway/answer"
	"yr/gateway/caller"
	"yr/workloads/services"
)

// atOwner finds the version that a path names, and reports whether this node is to answer.
func (d *Door) atOwner(w http.ResponseWriter, r *http.Request, c *call) bool {
	var answered bool
	var err error
	if c.asked, err = parseName(r.PathValue("urn")); err == nil {
		answered, err = d.forward(w, r, c)
	}
	if err == nil && !answered {
		err = d.route(r, c)
	}
	if err != nil {
		c.fail(w, err)
	}
	return err == nil && !answered
}

// session interrupts or deletes a session.
func (d *Door) session(w http.ResponseWriter, r *http.Request) {
	c := begin(r)
	c.Session.ID = r.PathValue("id")
	var err error
	switch {
	case len(c.Session.ID) > services.MaxID:
		err = services.BadRequest.Errorf("the id of a session has at most %d bytes", services.MaxID)
	case !d.atOwner(w, r, c):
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
func (d *Door) kill(w http.ResponseWriter, r *http.Request) {
	var b struct{ InstanceID string }
	if json.NewDecoder(r.Body).Decode(&b) != nil || b.InstanceID == "" {
		begin(r).fail(w, services.BadRequest.Errorf(`send JSON: {"instanceID":"…"}`))
		return
	}
	caller.Note(r.Context(), b.InstanceID)
	client, err := d.Clients.Of(r.Context(), tenantOf(r))
	if err == nil {
		err = client.Terminate(r.Context(), b.InstanceID)
	}
	if err != nil {
		answer.Fail(w, err)
		return
	}
	answer.JSON(w, answer.Error{})
}
