package doctor

import (
	"context"
	"os"
	"time"

	"yr/agent/launch"
	"yr/agent/launch/protect"
	"yr/gateway/client"
	"yr/pkg/config"
	"yr/pkg/userns"
	"yr/pkg/yr"
)

// containersTimeout bounds the starts of all containers.
const containersTimeout = 2 * time.Minute

// containers has a container started with each runtime. A running node does that itself, because its user and its
// cgroup may differ from this command's. Containers are optional, so a failure is a warning. The answer also says
// what keeps tenants apart without containers.
func containers(ctx context.Context, c, tenants check, n node) {
	ctx, cancel := context.WithTimeout(ctx, containersTimeout)
	defer cancel()
	var findings []yr.Finding
	var err error
	switch {
	case n.apiSocket == "":
		findings, err = checkContainersHere(ctx, n.settings)
	case n.health != nil:
		api := client.Unix(n.apiSocket)
		defer api.Close()
		findings, err = api.CheckContainers(ctx)
	}
	if err != nil {
		c.add(warning, "not checked: "+err.Error(), "the node's log says what it found; nodes before 0.3.0 lack this check")
	}
	for _, f := range findings {
		c := c
		if f.Check == protect.Check {
			c = tenants
		}
		if f.Advice == "" {
			c.ok("%s", f.Found)
		} else {
			c.add(warning, f.Found, f.Advice)
		}
	}
}

func checkContainersHere(ctx context.Context, s *config.Settings) ([]yr.Finding, error) {
	dir, err := os.MkdirTemp("", "yr_doctor_")
	if err != nil {
		return nil, err
	}
	defer func() { _ = userns.RemoveAll(dir) }()
	o := launch.Options{Limits: s.Limits, Containers: launch.Containers{Containers: s.Containers, Dir: dir}}
	o.FindContainment(dir)
	if o.Cgroups != nil {
		defer func() { _ = o.Cgroups.Close() }()
	}
	protection := protect.Describe(s.Protection.Method)
	protection.Found = "in a cluster of edition 0.5, " + protection.Found
	return append(launch.New(o).CheckContainers(ctx), protection), nil
}
