package multinode

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strconv"
	"time"

	"yr/gateway/httpapi"
	"yr/pkg/images"
	"yr/pkg/packages"
	"yr/workloads/tasks/controller"
)

// Emulates a Docker engine. Docker's client sends no API key, so the repository name is the credential: a permit, signed with the
// cluster's token, that the holder of the API key fetches for each deployment. The build route does all the work.
const (
	permitTime    = time.Hour
	uploadTimeout = 10 * time.Minute
)

// imageVariable names the image of a project in its .env file, because the client has no such option.
const imageVariable = "YR_IMAGE"

var permitPattern = regexp.MustCompile(`^yr-([0-9]+)-[0-9a-f]{32}/src`)

func (h *Handler) sign(text string) []byte {
	mac := hmac.New(sha256.New, []byte(h.ring().Current))
	_, _ = io.WriteString(mac, "multinode "+text)
	return mac.Sum(nil)
}

func (h *Handler) permit(until int64) string {
	return fmt.Sprintf("yr-%d-%.16x/src", until, h.sign(strconv.FormatInt(until, 10)))
}

func (h *Handler) permits(image string) bool {
	found := permitPattern.FindStringSubmatch(image)
	if found == nil {
		return false
	}
	until, _ := strconv.ParseInt(found[1], 10, 64) // after an error the signature does not match
	return hmac.Equal([]byte(found[0]), []byte(h.permit(until))) && h.Forwarder.Now().Unix() <= until
}

// withoutPermit is the name under which an image is kept and shown.
func withoutPermit(image string) string { return permitPattern.ReplaceAllString(image, "yr/src") }

func (h *Handler) credentials(*call) (any, error) {
	return fields{"repository_name": h.permit(h.Forwarder.Now().Add(permitTime).Unix()), "username": "yr", "password": "none", "endpoint_url": "yr.invalid"}, nil
}

func (h *Handler) registerEngine() {
	const engine, api = httpapi.MultinodePath + httpapi.MultinodeEnginePath, httpapi.MultinodePath + httpapi.MultinodeEnginePath + "/{api}"
	constant := func(v any) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) { httpapi.JSON(w, v) }
	}
	h.mux.Handle("GET "+engine+"/version", constant(fields{"ApiVersion": "1.41"}))
	h.mux.Handle("POST "+api+"/auth", constant(fields{"Status": "Login Succeeded"}))
	h.mux.Handle("DELETE "+api+"/images/", constant([]fields{}))
	h.mux.HandleFunc("POST "+api+"/build", h.build)
	h.mux.HandleFunc("POST "+api+"/images/{permit}/src/push", h.push)
	h.mux.HandleFunc("GET "+api+"/images/{id}/json", func(w http.ResponseWriter, r *http.Request) {
		httpapi.JSON(w, fields{"Id": "sha256:" + r.PathValue("id"), "RepoTags": []string{}})
	})
}

// sendLine sends a JSON line as its own chunk, which the client requires.
func sendLine(w http.ResponseWriter, line fields) {
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(line) // fails only if the client has disconnected
	_ = http.NewResponseController(w).Flush()
}

func (h *Handler) rejectUnpermitted(w http.ResponseWriter, image string) bool {
	if h.permits(image) {
		return false
	}
	httpapi.Write(w, http.StatusForbidden, fields{"message": "this cluster has not named that repository within the last hour; " +
		"DOCKER_HOST and `multinode login` must lead to the same cluster, as they do with `yr multinode -- multinode deploy ...`"})
	return true
}

func (h *Handler) build(w http.ResponseWriter, r *http.Request) {
	image := r.URL.Query().Get("t")
	if h.rejectUnpermitted(w, image) {
		return
	}
	stored, err := h.prepare(w, r, withoutPermit(image))
	if err != nil {
		sendLine(w, fields{"error": err.Error(), "errorDetail": fields{"message": err.Error()}})
		return
	}
	sendLine(w, fields{"stream": fmt.Sprintf("yr has stored %d bytes of code, installed its requirements and imported main.py\n", stored.Size)})
	sendLine(w, fields{"stream": "Successfully built " + stored.SHA256 + "\n"})
}

func (h *Handler) prepare(w http.ResponseWriter, r *http.Request, image string) (stored packages.Package, err error) {
	controller, body := http.NewResponseController(w), http.MaxBytesReader(w, r.Body, packages.MaxUnpacked)
	_ = controller.SetReadDeadline(time.Now().Add(uploadTimeout))
	zip, e, err := readSource(body, r.URL.Query().Get("dockerfile"))
	_, _ = io.Copy(io.Discard, body) // the client reads no response before it has sent all
	if err != nil {
		return stored, fmt.Errorf("the project's folder cannot be deployed: %w", err)
	}
	_ = controller.SetReadDeadline(time.Time{})
	packed, err := packages.Filter(zip)
	if err != nil {
		return stored, err
	}
	if warning := packed.Warning(packages.MostNamed); warning != "" {
		sendLine(w, fields{"stream": warning + "\n"})
	}
	ctx, cancel := context.WithTimeout(r.Context(), uploadTimeout)
	defer cancel()
	if stored, err = h.Forwarder.Packages.Put(ctx, "", bytes.NewReader(packed.Zip)); err != nil {
		return stored, err
	}
	pinned, err := images.Pin(ctx, e.Variables[imageVariable])
	if err != nil {
		return stored, err
	}
	e.SetImage(pinned)
	e.Source, e.WorkingDir = image, stored.URI
	return stored, h.Forwarder.Prepare(r.Context(), e)
}

// push reports failure by its status, because the client ignores errors in the stream.
func (h *Handler) push(w http.ResponseWriter, r *http.Request) {
	image := r.PathValue("permit") + "/src:" + r.URL.Query().Get("tag")
	if h.rejectUnpermitted(w, image) {
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), controller.RequestTimeout)
	defer cancel()
	switch _, found, err := h.Forwarder.Prepared(ctx, withoutPermit(image)); {
	case err != nil:
		httpapi.Fail(w, err)
	case !found:
		httpapi.Write(w, http.StatusNotFound, fields{"message": "No such image: " + withoutPermit(image)})
	default:
		sendLine(w, fields{"status": "Pushed"})
	}
}
