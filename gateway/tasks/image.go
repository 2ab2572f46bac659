package tasks

import (
	"encoding/json"

	"yr/gateway/httpapi"
	"yr/pkg/images"
	"yr/workloads/tasks"
	"yr/workloads/tasks/controller"
)

// pinImage gives a declaration its caller's container, and pins the image. It runs before the request is forwarded,
// because the owner does not know the caller, and may be of a release without containers.
func pinImage(r *Request) error {
	var d controller.Declaration
	if err := read(*r, &d); err != nil {
		return tasks.Invalid("the request is not understood: %v", err)
	}
	e, env := &d.Function.Environment, map[string]any{}
	if _, contained := httpapi.CallerContainer(r.Context()); !contained && e.Image == "" {
		return nil
	}
	if e.RuntimeEnv != "" && (json.Unmarshal([]byte(e.RuntimeEnv), &env) != nil || env == nil) {
		return tasks.Invalid("the task's runtime_env is not a JSON object")
	}
	env["image"] = e.Image
	image, err := httpapi.InheritContainer(r.Context(), env)
	if err == nil {
		image, err = images.Pin(r.Context(), image)
	}
	if err != nil {
		return err
	}
	delete(env, "image")
	text, _ := json.Marshal(env) // cannot fail: it was decoded from JSON
	e.RuntimeEnv = string(text)
	e.SetImage(image)
	return setBody(r, d)
}
