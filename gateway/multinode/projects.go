package multinode

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"unicode/utf8"

	"yr/gateway/httpapi"
	tasksapi "yr/gateway/tasks"
	"yr/workloads/tasks"
)

// Projects and their versions.

const (
	maxTimeout = 86400
	grace      = 120
	// wholeSecond pads deadlines and retries, because the client compares times in whole seconds. It detects a timeout only in
	// the second after the deadline, and orders attempts by the second.
	wholeSecond = 1
)

func listProjects(c *call) (any, error) {
	all := []fields{}
	for _, p := range c.Controller.Catalog.Projects() {
		all = append(all, projectJSON(p))
	}
	return fields{"projects": all}, nil
}

// mergeProjects keeps the order of listProjects.
func mergeProjects(w http.ResponseWriter, _ tasksapi.Request, parts [][]byte) error {
	all := []fields{}
	for _, part := range parts {
		var some map[string][]fields
		if err := json.Unmarshal(part, &some); err != nil {
			return err
		}
		all = append(all, some["projects"]...)
	}
	slices.SortFunc(all, func(a, b fields) int {
		return cmp.Or(cmp.Compare(b["creation_time"].(float64), a["creation_time"].(float64)), cmp.Compare(a["project_name"].(string), b["project_name"].(string)))
	})
	httpapi.JSON(w, fields{"projects": all})
	return nil
}

func projectResponse(p *tasks.Project, err error) (any, error) {
	if err != nil {
		return nil, err
	}
	return projectJSON(p), nil
}

func getProject(c *call) (any, error) {
	return projectResponse(c.Controller.Catalog.Project(c.PathValue("project")))
}

func createProject(c *call) (any, error) {
	name := c.PathValue("project")
	if utf8.RuneCountInString(name) > tasks.MaxProjectName {
		return nil, errLongName
	}
	return projectResponse(c.Controller.CreateProject(c.Context(), name))
}

func deleteProject(c *call) (any, error) {
	return projectResponse(c.Controller.DeleteProject(c.Context(), c.PathValue("project")))
}

func listVersions(c *call) (any, error) {
	if err := c.resolve(); err != nil {
		return nil, err
	}
	all := []fields{}
	for _, v := range c.Controller.Catalog.Versions(c.project.Name) {
		all = append(all, fields{"version_id": v.ID, "creation_time": seconds(v.Created)})
	}
	return fields{"project_name": c.project.Name, "versions": all}, nil
}

func getVersion(c *call) (any, error) {
	if err := c.resolve(); err != nil {
		return nil, err
	}
	return versionJSON(c.version), nil
}

type functionSpec struct {
	Name      *string       `json:"function_name"`
	Image     *string       `json:"docker_image_override"`
	Resources resourceSpec  `json:"resource_spec"`
	Execution executionSpec `json:"execution_spec"`
}

type resourceSpec struct {
	CPUs        float64 `json:"virtual_cpus"`
	Memory      float64 `json:"memory_gbs"`
	Concurrency int     `json:"max_concurrency"`
}

type executionSpec struct {
	Retries *int `json:"max_retries"`
	Timeout int  `json:"timeout_seconds"`
}

func (s *functionSpec) check(index int, taken map[string]bool) error {
	at := func(path ...any) []any { return append([]any{"body", "functions", index}, path...) }
	r, e := s.Resources, s.Execution
	return cmp.Or(
		required(s.Name, tasks.MaxName, at("function_name")...),
		validate(!taken[valueOf(s.Name)], "another function has this name", at("function_name")...),
		optional(s.Image, tasks.MaxName, at("docker_image_override")...),
		validate(r.CPUs > 0 && r.CPUs <= 16, "give more than 0, up to 16", at("resource_spec", "virtual_cpus")...),
		validate(r.Memory > 0 && r.Memory <= 64, "give more than 0, up to 64", at("resource_spec", "memory_gbs")...),
		validate(r.Concurrency > 0 && r.Concurrency <= 100, "give 1 to 100", at("resource_spec", "max_concurrency")...),
		validate(e.Retries != nil && *e.Retries >= 0 && *e.Retries <= 50, "give 0 to 50", at("execution_spec", "max_retries")...),
		validate(e.Timeout > 0 && e.Timeout <= maxTimeout, "give 1 to 86400", at("execution_spec", "timeout_seconds")...))
}

func (h *Handler) createVersion(c *call) (any, error) {
	var body struct {
		Image     *string        `json:"default_docker_image"`
		Functions []functionSpec `json:"functions"`
	}
	err := c.read(&body)
	err = cmp.Or(err, required(body.Image, tasks.MaxName, "body", "default_docker_image"), validate(body.Functions != nil, "give a list", "body", "functions"))
	if err != nil {
		return nil, err
	}
	functions, taken := make([]*tasks.Function, len(body.Functions)), map[string]bool{}
	for i, s := range body.Functions {
		if err := s.check(i, taken); err != nil {
			return nil, err
		}
		taken[*s.Name] = true
		functions[i], err = h.function(c, s, *cmp.Or(s.Image, body.Image))
		if err != nil {
			return nil, err
		}
	}
	v, err := c.Controller.Deploy(c.Context(), c.PathValue("project"), functions)
	if err != nil {
		return nil, err
	}
	return versionJSON(v), nil
}

func (h *Handler) function(c *call, s functionSpec, image string) (*tasks.Function, error) {
	image = withoutPermit(image)
	e, found, err := h.Forwarder.Prepared(c.Context(), image)
	if !found {
		e.Runner, e.Source = runner, image
		e.Missing = fmt.Sprintf("image %q was not built by this cluster; deploy with `yr multinode -- multinode upgrade ...`", image)
	}
	e.CPU, e.Memory = s.Resources.CPUs*1000, s.Resources.Memory*1024
	return &tasks.Function{Name: *s.Name, Environment: e, Policy: tasks.Policy{
		Concurrency: s.Resources.Concurrency, Retries: *s.Execution.Retries, CrashesFail: true, ReportsStart: true,
		Backoff: wholeSecond, Lifetime: tasks.Seconds(s.Execution.Timeout + wholeSecond), Grace: grace,
	}}, err
}
