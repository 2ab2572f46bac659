package meta

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"reflect"
	"strconv"
	"strings"
	"time"

	"yr/gateway/httpapi"
	"yr/pkg/functions"
	"yr/pkg/packages"
	"yr/pkg/yr"
)

// description is the body that registers or updates a function. What it leaves out stays as it was.
type description struct {
	warning string // of the check

	Name, Kind, Runtime, RevisionID string
	StorageType, CodePath           string
	S3CodePath                      s3Object

	Rootfs                       map[string]any
	Description, Handler, Image  *string
	Command, ReadyPath, Affinity *string
	QueueTimeout, QueueLength    *number
	ReadyCommand, ReadyEvent     *string
	Buffer                       *bool
	MinUptime                    *number
	AllowServerErrors            bool // with ?check=1: do not compare the answers at /
	NoPort, Once                 *bool
	CPU, Memory                  *number
	CustomResources              *map[string]float64
	Environment                  *map[string]string
	Layers, Pip, Hosts           *[]string

	ExtendedHandler *struct {
		Initializer string
		PreStop     string `json:"pre_stop"`
	}
	ExtendedTimeout *struct {
		Initializer number
		PreStop     number `json:"pre_stop"`
	}
	Timeout, IdleTime, MinInstance, MaxInstance, ConcurrentNum *number
	EnableAgentSession, EnableSessionCtx, Public, Idempotent   *bool
	InstanceMetadata                                           *struct{ ScalePolicy, SchedulePolicy string }
}

// number is a whole number, which may be written as a string.
type number int

// UnmarshalJSON implements json.Unmarshaler.
func (n *number) UnmarshalJSON(text []byte) error {
	if string(text) == `""` || string(text) == "null" {
		return nil
	}
	value, err := strconv.ParseFloat(strings.Trim(string(text), `"`), 64)
	*n = number(value)
	if err != nil || float64(*n) != value {
		return &json.UnmarshalTypeError{Value: fmt.Sprintf("%.40s, which is no whole number", text), Type: reflect.TypeFor[int]()}
	}
	return nil
}

func set[T any](field, given *T) {
	if given != nil {
		*field = *given
	}
}

func setNumber[T int | float64](field *T, given *number) {
	if given != nil {
		*field = T(*given)
	}
}

// applyTo applies the description to f, except for the location of the code.
func (b *description) applyTo(f *yr.Function) error {
	f.Runtime = strings.ToLower(cmp.Or(b.Runtime, f.Runtime))
	set(&f.Description, b.Description)
	set(&f.Handler, b.Handler)
	setNumber(&f.CPU, b.CPU)
	setNumber(&f.Memory, b.Memory)
	set(&f.Resources, b.CustomResources)
	set(&f.Environment, b.Environment)
	set(&f.Layers, b.Layers)
	set(&f.Pip, b.Pip)
	for key, value := range b.Rootfs {
		if text, _ := value.(string); key == "imageurl" {
			f.Image = text
		} else if value != nil && value != "" && value != false && (key != "type" || text != "image") {
			return yr.E("function", yr.ParamInvalid, "rootfs.%.40s is not offered with this value; give only the type image and an imageurl", key)
		}
	}
	set(&f.Image, b.Image)
	if f.Image != "" || b.Image != nil || b.Rootfs != nil {
		f.Pip = yr.WithImageGuard(f.Pip, f.Image)
	}
	if b.Hosts != nil {
		f.Hosts = nil
		for _, host := range *b.Hosts {
			f.Hosts = append(f.Hosts, strings.TrimSuffix(strings.ToLower(host), "."))
		}
	}

	s := &f.Service
	s.Interface, s.Runtime, s.Sticky = "", "", false
	s.ReadyCommand, s.MinUptime = "", 0
	if h := b.ExtendedHandler; h != nil {
		s.Initializer, s.PreStop = h.Initializer, h.PreStop
	}
	if t := b.ExtendedTimeout; t != nil {
		s.InitTimeout, s.PreStopTimeout = int(t.Initializer), int(t.PreStop)
	}
	setNumber(&s.Timeout, b.Timeout)
	s.Timeout = min(s.Timeout, yr.MaxTimeout)
	setNumber(&s.IdleTime, b.IdleTime)
	setNumber(&s.Instances.Min, b.MinInstance)
	setNumber(&s.Instances.Max, b.MaxInstance)
	setNumber(&s.Concurrency, b.ConcurrentNum)
	set(&s.Sessions, b.EnableAgentSession)
	set(&s.Contexts, b.EnableSessionCtx)
	set(&s.Public, b.Public)
	set(&s.Idempotent, b.Idempotent)
	setNumber(&s.QueueTimeout, b.QueueTimeout)
	setNumber(&s.QueueLength, b.QueueLength)
	set(&s.Affinity, b.Affinity)
	s.Buffer = b.Buffer
	if b.Handler != nil && b.Command == nil && s.Command != "" { // a client of an earlier version replaces a command with a handler
		s.Command, s.ReadyPath, s.NoPort = "", "", false
		s.ReadyCommand, s.MinUptime = "", 0
	}
	set(&s.Command, b.Command)
	set(&s.ReadyPath, b.ReadyPath)
	set(&s.ReadyCommand, b.ReadyCommand)
	set(&s.ReadyEvent, b.ReadyEvent)
	setNumber(&s.MinUptime, b.MinUptime)
	set(&s.NoPort, b.NoPort)
	set(&s.Once, b.Once)
	if s.Command != "" {
		f.Runtime, f.Handler = cmp.Or(f.Runtime, "python3"), cmp.Or(f.Handler, "command")
	}
	return b.policies(s)
}

func (b *description) policies(s *yr.Service) error {
	m := b.InstanceMetadata
	if m == nil {
		return nil
	}
	s.OneShot, s.RoundRobin = m.ScalePolicy == "oneshot", m.SchedulePolicy == "round-robin"
	switch m.ScalePolicy {
	case "staticFunction":
		s.Instances.Min = max(1, s.Instances.Min)
		s.Instances.Max = s.Instances.Min
	case "", "concurrency", "qpsPredict", "oneshot":
	default:
		return fmt.Errorf("scalePolicy is %.40q; concurrency, qpsPredict, staticFunction and oneshot are possible", m.ScalePolicy)
	}
	switch m.SchedulePolicy {
	case "", "concurrency", "round-robin", "microservice":
		return nil
	}
	return fmt.Errorf("schedulePolicy is %.40q; concurrency, round-robin and microservice are possible", m.SchedulePolicy)
}

// locate sets the location of f's code. A folder to copy, or an object in S3, is stored as a package.
func (h Handler) locate(r *http.Request, b *description, f *yr.Function) (err error) {
	urn, _ := yr.ParseURN(f.URN)
	owner := packages.Uploader(httpapi.CallerTenant(r.Context()), urn.Tenant, "")
	switch storage := cmp.Or(b.StorageType, r.Header.Get("X-Storage-Type"), "local"); {
	case storage == "s3":
		uri, err := h.copyFromS3(r.Context(), owner, b.S3CodePath, time.Duration(f.Service.WithDefaults().InitTimeout)*time.Second)
		if err == nil {
			f.CodePath, f.Package = "", uri
		}
		return err
	case storage != "local" && storage != "copy" && storage != "working_dir":
		return functions.Invalid.Errorf("storageType is %.40q; local, copy, working_dir and s3 are possible, and `yr deploy` uploads code from any machine", storage)
	case b.CodePath == "":
	case packages.IsStored(b.CodePath):
		uploader := httpapi.CallerTenant(r.Context())
		if b.CodePath == f.Package { // an update may keep a package that an administrator has deployed
			uploader = ""
		}
		var p packages.Package
		p, err = h.Packages.FindFor(r.Context(), uploader, b.CodePath)
		f.CodePath, f.Package = "", p.URI
	case packages.IsURI(b.CodePath):
		f.CodePath, f.Package, err = "", b.CodePath, packages.CheckURI(b.CodePath)
	case storage == "copy" && filepath.IsAbs(b.CodePath):
		var zip []byte
		if zip, err = packages.Zip(b.CodePath); err == nil {
			f.CodePath, f.Package = "", packages.URIOf(zip)
			_, err = h.Packages.PutFor(r.Context(), owner, f.Package, bytes.NewReader(zip))
		}
	default:
		f.CodePath, f.Package = b.CodePath, ""
	}
	if errors.Is(err, yr.ParamInvalid) || errors.Is(err, yr.ObjectNotFound) {
		return functions.Invalid.Errorf("codePath: %v", err)
	}
	return err
}

const timeLayout = "2006-01-02 15:04:05.000 MST"

// show returns a function's JSON with every field that clients expect, including fields that yr does not use.
func show(f *yr.Function) fields {
	u, _ := yr.ParseURN(f.URN)
	s := f.Service.WithDefaults()
	created, updated := f.Created.UTC().Format(timeLayout), f.Updated.UTC().Format(timeLayout)
	storage := "local"
	if f.Package != "" {
		storage = "working_dir"
	}
	return fields{
		"id": f.URN, "functionVersionUrn": f.URN, "functionUrn": strings.TrimSuffix(f.URN, ":"+u.Version), "name": u.Name, "tenantId": u.Tenant,
		"versionNumber": u.Version, "versionDesc": f.Note, "revisionId": f.Revision, "description": f.Description,
		"createTime": created, "created": created, "updateTime": updated, "lastModified": updated, "Published": updated,
		"runtime": f.Runtime, "handler": f.Handler, "cpu": f.CPU, "memory": f.Memory, "timeout": s.Timeout,
		"environment": orEmpty(f.Environment), "customResources": orEmpty(f.Resources), "layers": append([]string{}, f.Layers...),
		"minInstance": s.Instances.Min, "maxInstance": s.Instances.Max, "concurrentNum": s.Concurrency,

		"kind": f.Kind, "interface": s.Interface, "runtimeUsed": s.Runtime, "storageType": storage, "codePath": cmp.Or(f.Package, f.CodePath), "image": f.Image, "pip": append([]string{}, yr.WithoutImageGuard(f.Pip)...),
		"hosts": append([]string{}, f.Hosts...), "idleTime": s.IdleTime, "public": s.Public, "idempotent": s.Idempotent, "enableAgentSession": s.Sessions, "enableSessionCtx": s.Contexts,
		"queueTimeout": s.QueueTimeout, "queueLength": s.QueueLength, "affinity": s.Affinity, "command": s.Command, "readyPath": s.ReadyPath, "noPort": s.NoPort,
		"readyCommand": s.ReadyCommand, "readyEvent": s.ReadyEvent, "minUptime": s.MinUptime, "once": s.Once, "buffer": s.Buffer,
		"port":            s.Port,
		"extendedHandler": fields{"initializer": s.Initializer, "pre_stop": s.PreStop},
		"extendedTimeout": fields{"initializer": s.InitTimeout, "pre_stop": s.PreStopTimeout},

		"businessId": "yrk", "productId": "", "reversedConcurrency": 0, "tag": nil, "codeSize": 0, "codeSha256": "", "bucketId": "", "objectId": "",
		"statefulFlag": 0, "funcLayer": []string{}, "status": "", "instanceNum": 0, "device": fields{},
	}
}

func orEmpty[V any](m map[string]V) map[string]V {
	if m == nil {
		return map[string]V{}
	}
	return m
}
