package tenants

// What a removal deletes. It uses the ordinary routes as the tenant itself, so it cannot reach another tenant's things.

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"slices"

	actorsapi "yr/gateway/actors"
	"yr/gateway/client"
	"yr/gateway/client/apps"
	"yr/gateway/httpapi"
	"yr/pkg/durable"
	"yr/pkg/share"
	"yr/pkg/tokens"
	"yr/pkg/yr"
	sdk "yr/sdk/go/yr"
	"yr/workloads/appspec"
	"yr/workloads/tasks"
)

type removal struct {
	*Handler
	tenant  yr.Tenant
	api     *client.Client
	sdk     *sdk.Client
	skipped []yr.Node // see httpapi.TenantRemoval
}

// steps puts what creates or holds things before those things.
func (r *removal) steps() []step {
	whole := func(run func(context.Context) error) func(context.Context) ([]string, error) {
		return func(ctx context.Context) ([]string, error) { return nil, run(ctx) }
	}
	all := []step{{"tokens", r.tokens}}
	if r.Actors != nil {
		all = append(all, []step{
			{"applications", r.applications}, {"functions", r.functions}, {"jobs", r.jobs}, {"actors", whole(r.actors)},
			{"task projects", r.projects}, {"sandboxes", r.sandboxes}, {"snapshots", r.snapshots}, {"instances", r.instances},
			{"resource groups", r.groups}, {"workers", r.workers}, {"packages", whole(r.packages)},
		}...)
	}
	return append(all, []step{
		{"streams", r.streams}, {"keys", whole(r.sdk.Data().DeleteAll)}, {"files", whole(r.files)}, {"records", r.records},
	}...)
}

func (r *removal) tokens(ctx context.Context) ([]string, error) {
	all, err := r.Tokens.List(ctx)
	own := slices.DeleteFunc(all, func(t tokens.Token) bool { return t.Tenant != r.tenant })
	return deleteEach(httpapi.Page[tokens.Token]{Items: own}, err, func(t tokens.Token) (string, error) {
		_, err := r.Tokens.Revoke(ctx, t.ID)
		return t.ID, err
	})
}

func (r *removal) applications(ctx context.Context) ([]string, error) {
	page, err := apps.Of(r.api).Applications(ctx, r.tenant)
	return deleteEach(page, err, func(v appspec.View) (string, error) {
		return v.Name, apps.Of(r.api).RemoveApplication(ctx, appspec.ID{Tenant: r.tenant, Name: v.Name}, true)
	})
}

// functions leaves those of a node's services file, which are not stored.
func (r *removal) functions(ctx context.Context) ([]string, error) {
	page, err := r.api.Functions(ctx, client.Filter{Limit: httpapi.MaxLimit})
	stored, unread := r.firstKeys(ctx, "functions/"+string(r.tenant)+"/")
	if len(stored) > 0 {
		_, err = deleteEach(page, err, func(f yr.Function) (string, error) {
			u, _ := yr.ParseURN(f.URN) // the registry has checked it
			return f.URN, r.api.Undeploy(ctx, yr.URN{Tenant: r.tenant, Name: u.Name})
		})
	}
	return stored, cmp.Or(unread, err)
}

func (r *removal) jobs(ctx context.Context) ([]string, error) {
	page, err := r.api.Jobs(ctx, client.Filter{})
	return deleteEach(page, err, func(v yr.SubmissionView) (string, error) {
		end := r.api.StopJob
		if v.State.Ended() {
			end = r.api.DeleteJob
		}
		_, err := end(ctx, client.JobName{Tenant: r.tenant, ID: v.ID})
		return v.ID, err
	})
}

func (r *removal) actors(ctx context.Context) error {
	return actorsapi.DeleteTenant(ctx, r.Actors, r.Records, r.tenant)
}

func (r *removal) projects(ctx context.Context) ([]string, error) {
	all, err := r.api.Projects(ctx)
	return deleteEach(httpapi.Page[tasks.Project]{Items: all}, err, func(p tasks.Project) (string, error) {
		_, err := r.api.DeleteProject(ctx, p.Name)
		return p.Name, err
	})
}

func (r *removal) sandboxes(ctx context.Context) ([]string, error) {
	sandboxes := r.api.Sandboxes(r.tenant)
	page, err := sandboxes.List(ctx, "")
	return deleteEach(page, err, func(v yr.InstanceView) (string, error) { return v.ID.String(), sandboxes.Delete(ctx, v.ID.String()) })
}

func (r *removal) snapshots(ctx context.Context) ([]string, error) {
	type snapshot struct {
		ID string `json:"snapshotId"`
	}
	var envelope httpapi.SandboxEnvelope
	var page httpapi.Page[snapshot]
	at := r.api.Connection()
	err := at.Get(ctx, httpapi.SnapshotsPath, nil, &envelope)
	err = cmp.Or(err, json.Unmarshal(envelope.Data, &page))
	return deleteEach(page, err, func(s snapshot) (string, error) {
		return s.ID, at.Do(ctx, http.MethodDelete, httpapi.SnapshotsPath+"/"+url.PathEscape(s.ID), nil, nil)
	})
}

func (r *removal) instances(ctx context.Context) ([]string, error) {
	page, err := r.api.Instances(ctx, client.Filter{})
	return deleteEach(page, err, func(v yr.InstanceView) (string, error) {
		instance, err := r.sdk.InstanceWithID(sdk.Python, v.ID.String()) // the language matters only for calls
		if err == nil {
			err = instance.Terminate(ctx)
		}
		return v.ID.String(), err
	})
}

func (r *removal) groups(ctx context.Context) ([]string, error) {
	page, err := r.api.Groups(ctx, client.Filter{})
	return deleteEach(page, err, func(v yr.GroupView) (string, error) { return v.Name, r.sdk.RemoveResourceGroup(ctx, v.Name) })
}

// workers only waits, because the suspension ends them.
func (r *removal) workers(ctx context.Context) ([]string, error) {
	page, err := r.api.Workers(ctx, client.Filter{})
	return deleteEach(page, err, func(v yr.InstanceView) (string, error) { return v.ID.String(), nil })
}

func (r *removal) packages(ctx context.Context) error { return r.Packages.DeleteAllOf(ctx, r.tenant) }

func (r *removal) streams(ctx context.Context) ([]string, error) {
	page, err := r.api.Streams(ctx, client.Filter{})
	return deleteEach(page, err, func(v yr.StreamView) (string, error) { return v.Name, r.api.DeleteStream(ctx, r.tenant, v.Name) })
}

// records deletes what no route deletes. These prefixes are stored formats, as in master/storage/rules.go.
func (r *removal) records(ctx context.Context) (found []string, _ error) {
	plain, escaped, urn := string(r.tenant)+"/", url.PathEscape(string(r.tenant))+"/", "sn:cn:yrk:"+string(r.tenant)+":"
	for _, prefix := range []string{
		"programs/" + escaped, "leases/" + escaped, "logs/services/" + escaped,
		"applications/data/secrets/" + plain, "applications/data/snapshots/" + plain, "applications/data/attempts/" + plain,
		"sandbox-sets/" + plain, "sandbox-files/" + plain,
		"services/histories/" + urn, "services/contexts/" + urn, "services/turns/" + urn,
		share.ChargesPrefix + share.AsyncResult + escaped,
	} {
		keys, err := r.firstKeys(ctx, prefix)
		if err != nil {
			return nil, err
		}
		found = append(found, keys...)
	}
	const resultTenants = "access/results/"
	for record, err := range durable.All(ctx, r.Records, resultTenants) {
		if err != nil {
			return nil, err
		}
		if yr.Tenant(record.Value) == r.tenant {
			found = append(found, "services/results/"+record.Key[len(resultTenants):], record.Key)
		}
	}
	return found, r.deleteKeys(ctx, slices.Concat(found, []string{"old-rules/" + string(r.tenant)}))
}

func (r *removal) firstKeys(ctx context.Context, prefix string) (keys []string, _ error) {
	page, err := r.Records.Range(ctx, prefix, durable.PrefixEnd(prefix), 0)
	for _, record := range page.Records {
		keys = append(keys, record.Key)
	}
	return keys, err
}

func (r *removal) deleteKeys(ctx context.Context, keys []string) error {
	const perTransaction = 100
	for part := range slices.Chunk(keys, perTransaction) {
		var txn durable.Txn
		for _, key := range part {
			txn.Do = append(txn.Do, durable.Write{Key: key, Delete: true})
		}
		if _, err := r.Records.Apply(ctx, txn); err != nil {
			return err
		}
	}
	return nil
}
