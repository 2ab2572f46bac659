package spawn

import (
	"bytes"
	"cmp"
	"errors"
	"net/http"
	"strconv"
	"strings"

	"github.com/valyala/fasthttp"
	"github.com/valyala/fasthttp/fasthttpadaptor"
	"google.golang.org/protobuf/proto"

	pb "yr/gateway/spawn/spawnpb"
	"yr/pkg/yr"
	"yr/workloads/actors"
)

// The routes that SDKs call. Every response is a message with a status, because SDKs treat anything else as success, or crash.

const systemPath = "/api/v1/system"

var accepted = &pb.Status{Code: pb.Status_OK, Text: "Accepted"}

func (h *Handler) route(c *fasthttp.RequestCtx, hostPort int) {
	path := string(c.Path())
	rest, inSystem := strings.CutPrefix(path, systemPath+"/")
	system, rest, _ := strings.Cut(rest, "/actors/")
	name, invokes := strings.CutSuffix(rest, "invoke")
	switch {
	case path == "/health", path == "/health/liveness", path == "/health/readiness":
		c.Success("application/json", []byte(`{"status":"up"}`))
		if path == "/health/readiness" && h.Actors.Stopping() {
			c.SetStatusCode(http.StatusServiceUnavailable)
			c.SetBodyString(`{"status":"down"}`)
		}
	case !h.Admit(c.Conn().(unclosed).Conn) || isRelayed(&c.Request.Header):
		writeError(c, http.StatusForbidden, "this port serves programs of the daemon's user and of root, and no browser or proxy; others call /actors/ with the cluster's token")
	case path == "/metrics":
		fasthttpadaptor.NewFastHTTPHandler(h.Metrics)(c)
	case c.IsPost() && path == systemPath:
		h.register(c, hostPort)
	case c.IsPost() && inSystem && rest == "spawn":
		h.spawn(c, system)
	case c.IsPost() && inSystem && invokes:
		h.invoke(c, yr.Actor{System: system, Name: strings.TrimSuffix(name, "/")})
	default:
		c.Error("this port has the routes of Spawn's proxy; docs/spawn.md lists them\n", http.StatusNotFound)
	}
}

// isRelayed reports whether a request comes from a browser or a proxy, which act on behalf of others.
func isRelayed(h *fasthttp.RequestHeader) bool {
	for _, name := range [...]string{"Origin", "Forwarded", "X-Forwarded-For", "X-Real-Ip", "Via"} {
		if len(h.Peek(name)) > 0 {
			return true
		}
	}
	return false
}

func (h *Handler) register(c *fasthttp.RequestCtx, hostPort int) {
	var r pb.Registration
	if !read(c, &r) {
		return
	}
	system, sdk := r.System.GetName(), sdkOf(&r)
	var types []*actors.Type
	for name, definition := range r.System.GetDefinitions().GetByName() {
		types = append(types, typeOf(system, name, definition))
	}
	err := h.Actors.Register(types, &actors.Program{System: system, Dialect: sdk, Port: cmp.Or(hostPort, defaultPort(sdk))})
	var status *pb.Status
	if err == nil {
		status, err = h.acceptance(&r)
	}
	reply(c, &pb.Accepted{Status: status, Proxy: &pb.Accepted_Proxy{Major: 1, Minor: 2, Name: "yr", Version: h.Version}}, err)
}

// acceptance returns the status of a successful registration, whose text has the warnings about its actors.
func (h *Handler) acceptance(r *pb.Registration) (*pb.Status, error) {
	types, err := h.Actors.Types()
	status := &pb.Status{Code: pb.Status_OK, Text: accepted.Text}
	for _, t := range types {
		if _, own := r.System.GetDefinitions().GetByName()[t.Name]; own && t.System == r.System.GetName() {
			for _, warning := range t.Warnings {
				status.Text += "\nwarning: actor " + t.Name + ": " + warning
			}
		}
	}
	return status, err
}

func (h *Handler) spawn(c *fasthttp.RequestCtx, system string) {
	var r pb.Spawn
	if !read(c, &r) {
		return
	}
	revision, err := strconv.ParseInt(cmp.Or(string(c.QueryArgs().Peek("revision")), "0"), 10, 64)
	if err != nil {
		err = yr.E("spawn", yr.ParamInvalid, "?revision= is no number")
	}
	for _, one := range r.Actors {
		id := yr.Actor{System: cmp.Or(one.System, system), Name: one.Name}
		if err == nil {
			err = h.Actors.Spawn(h.ctx, id, one.Parent)
		}
		if err == nil && revision > 0 { // the caller may be an action of this same actor
			_, err = h.Actors.Restore(h.ctx, id, uint64(revision), false)
		}
	}
	reply(c, &pb.Accepted{Status: accepted}, err)
}

// hot: once per call.
func (h *Handler) invoke(c *fasthttp.RequestCtx, inPath yr.Actor) {
	var r pb.Call
	if !read(c, &r) {
		return
	}
	m, result := messageOf(&r, inPath), &pb.Result{Status: accepted, System: r.System, Actor: r.Actor}
	_ = m.Trace.UnmarshalText(c.Request.Header.Peek("Traceparent")) // it never fails
	if r.OneWay || !m.Due.IsZero() {
		reply(c, result, h.Actors.Send(h.ctx, m))
		return
	}
	value, err := h.Actors.Call(h.ctx, m)
	result.Value, result.Nothing = pack(value.Value)
	reply(c, result, err)
}

func read(c *fasthttp.RequestCtx, into proto.Message) bool {
	kind, _, _ := bytes.Cut(c.Request.Header.ContentType(), []byte{';'})
	if string(kind) != contentType && string(kind) != "application/protobuf" {
		writeError(c, http.StatusUnsupportedMediaType, "this port takes protobuf as "+contentType+"; JSON goes to /actors/ at the frontend that `yr status` shows")
		return false
	}
	if err := decoding.Unmarshal(c.PostBody(), into); err != nil {
		writeError(c, http.StatusBadRequest, "the body is not the message of this route: "+err.Error())
		return false
	}
	return true
}

func reply(c *fasthttp.RequestCtx, m proto.Message, err error) {
	switch {
	case err == nil:
		body, _ := proto.Marshal(m) // its texts are valid
		c.SetContentType(contentType)
		c.Response.SetBodyRaw(body)
	case errors.Is(err, yr.InstanceNotFound):
		writeError(c, http.StatusNotFound, err.Error())
	case errors.Is(err, yr.ParamInvalid):
		writeError(c, http.StatusBadRequest, err.Error())
	case errors.Is(err, yr.Finalized):
		writeError(c, http.StatusServiceUnavailable, err.Error())
	default:
		writeError(c, http.StatusInternalServerError, err.Error())
	}
}

func writeError(c *fasthttp.RequestCtx, status int, text string) {
	s := &pb.Status{Code: pb.Status_ERROR, Text: strings.ToValidUTF8(text, "?")}
	if status == http.StatusNotFound {
		s.Code = pb.Status_ACTOR_NOT_FOUND
	}
	c.SetStatusCode(status)
	reply(c, &pb.Accepted{Status: s}, nil)
}
