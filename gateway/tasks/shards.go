package tasks

import (
	"cmp"
	"encoding/json"
	"slices"
	"strconv"

	"yr/gateway/httpapi"
	"yr/workloads/tasks"
	"yr/workloads/tasks/controller"
)

// Finds the shard key of each kind of request, and merges the lists of all shards. Validation is left to the owner.

func byPath(r Request) ShardKey { return byID(idOf(r)) }

func byID(id tasks.ID) (s ShardKey) {
	if id.Valid() {
		s.Queue = id.Queue()
	}
	return s
}

func byParameter(name string) func(Request) ShardKey {
	return func(r Request) ShardKey { return ShardKey{Project: r.URL.Query().Get(name)} }
}

func byFunction(r Request) ShardKey { return ShardKey{Project: projectOf(r)} }

func byQueue(r Request) ShardKey {
	number, _ := strconv.ParseUint(r.URL.Query().Get("queue"), 10, 32)
	return ShardKey{Queue: tasks.Queue(number)}
}

// fromBody decodes only the fields of the body that T has, and derives the shard key from them.
func fromBody[T any](keyOf func(T) ShardKey) func(Request) ShardKey {
	return func(r Request) ShardKey {
		var body T
		_ = read(r, &body)
		return keyOf(body)
	}
}

type (
	queueBody struct {
		Queue tasks.Queue `json:"queue"`
	}
	functionBody struct {
		Function tasks.Function `json:"function"`
	}
	updatesBody struct {
		Updates []struct {
			ID tasks.ID `json:"id"`
		} `json:"news"`
	}
)

var (
	byQueueInBody = fromBody(func(b queueBody) ShardKey { return ShardKey{Queue: b.Queue} })
	byDeclaration = fromBody(func(b functionBody) ShardKey { return ShardKey{Project: b.Function.Project} })
	byProject     = fromBody(func(p tasks.Project) ShardKey { return ShardKey{Project: p.Name} })
	byRelease     = fromBody(func(r controller.Release) ShardKey { return ShardKey{Project: r.Project} })
	byFirstID     = fromBody(func(w httpapi.TaskWait) ShardKey { return byID(cmp.Or(w.IDs...)) })
	// A worker names an attempt in every report.
	byUpdates = fromBody(func(b updatesBody) (s ShardKey) {
		if len(b.Updates) > 0 {
			s = byID(b.Updates[0].ID)
		}
		return s
	})
)

// mergePages merges the shards' pages. The result ends at the earliest Next, because that shard may have more entries that
// precede the other shards' entries.
func mergePages(r Request, parts [][]byte) (any, error) {
	limit, err := limitOf(r)
	if err != nil {
		return nil, err
	}
	all := httpapi.TaskPage{Items: []tasks.View{}}
	for _, part := range parts {
		var page httpapi.TaskPage
		if err := json.Unmarshal(part, &page); err != nil {
			return nil, err
		}
		all.Items = append(all.Items, page.Items...)
		if page.Next != "" && (all.Next == "" || page.Next.SortKey() < all.Next.SortKey()) {
			all.Next = page.Next
		}
	}
	all.Items = slices.DeleteFunc(all.Items, func(v tasks.View) bool { return all.Next != "" && v.Invocation.ID.SortKey() >= all.Next.SortKey() })
	slices.SortFunc(all.Items, func(a, b tasks.View) int { return cmp.Compare(a.Invocation.ID.SortKey(), b.Invocation.ID.SortKey()) })
	if len(all.Items) > limit {
		all.Items, all.Next = all.Items[:limit], all.Items[limit].Invocation.ID
	}
	return all, nil
}

func mergeProjects(_ Request, parts [][]byte) (any, error) {
	all := []*tasks.Project{}
	for _, part := range parts {
		var some []*tasks.Project
		if err := json.Unmarshal(part, &some); err != nil {
			return nil, err
		}
		all = append(all, some...)
	}
	slices.SortFunc(all, tasks.NewestFirst)
	return all, nil
}
