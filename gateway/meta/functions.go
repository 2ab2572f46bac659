package meta

import (
	"cmp"
	"errors"
	"math"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"yr/gateway/httpapi"
	"yr/pkg/edition"
	"yr/pkg/functions"
	"yr/pkg/yr"
)

func (h Handler) register(r *http.Request) (fields, error) {
	var b description
	if err := read(r, &b); err != nil {
		return nil, err
	}
	kind := yr.KindSDK
	if strings.HasPrefix(b.Name, "0@") {
		kind = yr.KindService
	}
	f := &yr.Function{URN: yr.URN{Tenant: httpapi.HeaderTenant(r), Name: b.Name}.Draft().String(), Kind: cmp.Or(b.Kind, kind)}
	httpapi.SetAuditSubject(r.Context(), f.URN)
	if err := h.describe(r, &b, f); err != nil {
		return nil, err
	}
	if err := h.Registry.Register(r.Context(), f); err != nil {
		return nil, err
	}
	return h.released(r, f, "", b.warning), nil
}

func (h Handler) update(r *http.Request) (fields, error) {
	var b description
	if err := read(r, &b); err != nil {
		return nil, err
	}
	old, err := h.Registry.Current(r.Context(), draftOf(r))
	if err != nil {
		return nil, err
	}
	if err := functions.CheckStandalone(old); err != nil {
		return nil, err
	}
	f := *old
	if err := h.describe(r, &b, &f); err != nil {
		return nil, err
	}
	if err := h.Registry.Update(r.Context(), &f, b.RevisionID); err != nil {
		return nil, err
	}
	return h.released(r, &f, old.Package, b.warning), nil
}

// describe applies a request to f. With ?check=1 it also loads the code.
func (h Handler) describe(r *http.Request, b *description, f *yr.Function) error {
	check, err := httpapi.Flag(r.URL.Query(), "check")
	if err = errors.Join(err, b.applyTo(f)); err != nil {
		return functions.Invalid.Errorf("%v", err)
	}
	if err := errors.Join(h.CheckEdition(f.Environment[edition.Variable]), h.CheckOnce(f)); err != nil {
		return functions.Invalid.Errorf("%v", err)
	}
	if err := h.locate(r, b, f); err != nil {
		return err
	}
	if err := functions.Check(f); err != nil || !check || f.Kind != yr.KindService {
		return err
	}
	if b.warning, err = h.checkRelease(r.Context(), f, b.AllowServerErrors); err != nil || len(f.Hosts) == 0 || yr.IsWebApp(f.Service.Interface) {
		return err
	}
	return functions.Invalid.Errorf("%s is a handler or has no port, and only a web application can have a host; leave the host out", f.Handler)
}

func (h Handler) get(r *http.Request) (fields, error) {
	f, err := h.Registry.Current(r.Context(), resolveURN(r, r.PathValue("name"), r.URL.Query().Get("versionNumber")))
	if err != nil {
		return nil, err
	}
	return success(fields{"function": show(f)}), nil
}

func (h Handler) remove(r *http.Request) (fields, error) {
	version := r.URL.Query().Get("versionNumber")
	u := resolveURN(r, r.PathValue("name"), version)
	if version == "" && u == u.Draft() {
		u.Version = ""
	}
	return fields{}, h.Registry.Delete(r.Context(), u)
}

func (h Handler) publish(r *http.Request) (fields, error) {
	var b struct{ RevisionID, VersionNumber, VersionDesc string }
	if err := read(r, &b); err != nil {
		return nil, err
	}
	u := draftOf(r)
	u.Version = b.VersionNumber
	f, err := h.Registry.Publish(r.Context(), u, b.RevisionID, b.VersionDesc)
	if err != nil {
		return nil, err
	}
	return success(fields{"function": show(f)}), nil
}

var pythonRuntime = regexp.MustCompile(`^python3\.\d\d?$`)

func (h Handler) list(r *http.Request) (fields, error) {
	of, name, version := httpapi.HeaderTenant(r), r.URL.Query().Get("name"), r.URL.Query().Get("versionNumber")
	shown, info, err := h.page(r, func(u yr.URN) bool {
		return u.Tenant == of && strings.Contains(u.Name, name) && (version == "" || u.Version == version)
	})
	response := fields{"result": fields{"functions": shown, "total": info["total"]}}
	if runtime := r.URL.Query().Get("hasRuntime"); runtime != "" {
		response["hasRuntime"] = runtime == "python3" || pythonRuntime.MatchString(runtime) && h.HasPython(r.Context(), strings.TrimPrefix(runtime, "python"))
	}
	return success(response), err
}

func (h Handler) versions(r *http.Request) (fields, error) {
	draft := draftOf(r)
	if _, err := h.Registry.Current(r.Context(), draft); err != nil {
		return nil, err
	}
	shown, info, err := h.page(r, func(u yr.URN) bool { return u.Draft() == draft })
	return success(fields{"functions": shown, "pageInfo": info}), err
}

// page returns a page of the matching functions, selected by ?pageIndex= (from 1) and ?pageSize=.
func (h Handler) page(r *http.Request, want func(yr.URN) bool) (shown []fields, info fields, err error) {
	index, errIndex := httpapi.Number(r.URL.Query(), "pageIndex", 1, 0, math.MaxInt32)
	size, errSize := httpapi.Number(r.URL.Query(), "pageSize", httpapi.DefaultLimit, 1, httpapi.MaxLimit)
	if err := cmp.Or(errIndex, errSize); err != nil {
		return nil, nil, badPage.Errorf("%s", yr.Reason(err))
	}
	all := slices.DeleteFunc(h.Registry.All(), func(f *yr.Function) bool {
		u, _ := yr.ParseURN(f.URN)
		return !want(u)
	})
	shown = []fields{}
	for _, f := range httpapi.Slice(all, len(all), max(0, index-1)*size, size).Items {
		shown = append(shown, show(f))
	}
	return shown, fields{"pageIndex": index, "pageSize": size, "total": len(all)}, nil
}
