package applications

// Warnings about a release that works, but probably not as its developer expects.

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"yr/pkg/yr"
	"yr/workloads/appspec"
)

// defaultConnections is max_connections of a new PostgreSQL server.
const defaultConnections = 100

var postgresDriver = regexp.MustCompile(`(?i)^(psycopg|asyncpg|pg8000)`)

// threadWarnings names the services that may exhaust a database. A WSGI application has a thread for each request.
// Other services may hold many idle requests on purpose, so they count only if the release has a driver for PostgreSQL.
func threadWarnings(m *appspec.Manifest, services []*yr.Function) (warnings []string) {
	usesPostgres := slices.ContainsFunc(slices.Concat(m.Pip, m.Locked), postgresDriver.MatchString)
	for _, f := range services {
		s := f.Service.WithDefaults()
		mayConnect := s.Interface == yr.InterfaceWSGI || usesPostgres && s.Command == ""
		if threads := s.Concurrency * s.Instances.Max; mayConnect && threads > defaultConnections {
			warnings = append(warnings, fmt.Sprintf("service %s may run %d threads (concurrency %d times max %d), "+
				"and a default PostgreSQL accepts %d connections; set concurrency and max in [tool.yr.services.%[1]s]",
				serviceName(f), threads, s.Concurrency, s.Instances.Max, defaultConnections))
		}
	}
	return warnings
}

// noteUnlistedSecrets warns of the stored secrets that the next release does not get.
func (r *rollout) noteUnlistedSecrets(ctx context.Context) error {
	stored, err := r.Secrets(ctx, r.id)
	var names []string
	for _, s := range stored {
		if _, isUsed := r.newValues[s.Name]; !isUsed {
			names = append(names, s.Name)
		}
	}
	if len(names) > 0 {
		r.notes = append(r.notes, "the release does not get the stored secrets "+strings.Join(names, ", ")+
			"; add them to secrets in [tool.yr], or remove them with `yr secrets delete`")
	}
	return err
}

// noteChangedSecrets warns that a rollback keeps secrets that have changed. earlier has the values of its target.
func (r *rollout) noteChangedSecrets(earlier map[string]string) {
	var names []string
	for name, value := range earlier {
		if r.newValues[name] != value {
			names = append(names, name)
		}
	}
	r.notes = append(r.notes, fmt.Sprintf("release %d had another value of %s; "+
		"`yr apps rollback %s --to %[1]d --with-secrets` restores that too",
		r.next.RollbackOf, strings.Join(sortedSet(names), ", "), r.id.Name))
}
