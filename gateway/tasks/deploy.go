package tasks

// The routes that check code before it is deployed, and that switch an application's tasks.

import (
	"io"
	"net/http"

	"yr/gateway/httpapi"
	"yr/workloads/tasks"
	"yr/workloads/tasks/controller"
)

// checkCode loads a declaration's code in a worker. The request is not forwarded, because installing packages can take
// longer than an owner may take to respond.
func (f *Forwarder) checkCode(w http.ResponseWriter, r *http.Request) error {
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxBody))
	if err != nil {
		return tasks.Invalid("the request's body, of at most %d bytes, cannot be read: %v", maxBody, err)
	}
	local := Request{Request: r, Body: body}
	if err := pinImage(&local); err != nil {
		return err
	}
	var d controller.Declaration
	_ = read(local, &d) // pinImage has read it
	if err := admitFunction(local, &d.Function); err != nil {
		return err
	}
	if err := d.Function.Check(); err != nil {
		return err
	}
	if err := f.Hosts.Load(r.Context(), &d.Function, d.Code); err != nil {
		return err
	}
	return write(w, local, nil)
}

func activate(r Request, release controller.Release) (any, error) {
	httpapi.SetAuditSubject(r.Context(), release.Project)
	return nil, r.Controller.Activate(r.Context(), release)
}

func remaining(r Request) (any, error) {
	if err := checkProject(r, projectOf(r)); err != nil {
		return nil, err
	}
	return r.Controller.Remaining(r.Context(), projectOf(r))
}

// deleteReleases deletes a project only if it is an application's.
func deleteReleases(r Request) (any, error) {
	p, err := r.Controller.Catalog.Project(projectOf(r))
	if err != nil {
		return nil, err
	}
	isApplications := p.Deleted != 0 || r.Controller.Catalog.CurrentRelease(p.Name) != nil
	if !isApplications || checkProject(r, p.Name) != nil {
		return nil, tasks.ErrNoProject
	}
	return r.Controller.DeleteProject(r.Context(), p.Name)
}
