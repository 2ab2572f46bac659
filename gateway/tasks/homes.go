package tasks

import (
	"cmp"
	"encoding/json"
	"slices"
	"strconv"

	"yr/gateway/tasks/shapes"
	"yr/gateway/tasks/way"
	"yr/workloads/tasks"
)

// Which home a request is for, and how the lists of all become one. What is wrong with a request, the home says.

func byNothing(way.Request) way.Subject { return way.Subject{} }

func byPath(r way.Request) way.Subject { return byID(idOf(r)) }

func byID(id tasks.ID) (s way.Subject) {
	if id.Valid() {
		s.Queue = id.Queue()
	}
	return s
}

func byParameter(name string) func(way.Request) way.Subject {
	return func(r way.Request) way.Subject { return way.Subject{Project: r.URL.Query().Get(name)} }
}

func byFunction(r way.Request) way.Subject { return way.Subject{Project: projectOf(r)} }

func byQueue(r way.Request) way.Subject {
	number, _ := strconv.ParseUint(r.URL.Query().Get("queue"), 10, 32)
	return way.Subject{Queue: tasks.Queue(number)}
}

// fromBody finds the subject in the few fields of a body that T has.
func fromBody[T any](subject func(T) way.Subject) func(way.Request) way.Subject {
	return func(r way.Request) way.Subject {
		var body T
		_ = read(r, &body)
		return subject(body)
	}
}

type (
	ofQueue struct {
		Queue tasks.Queue `json:"queue"`
	}
	ofFunction struct {
		Function tasks.Function `json:"function"`
	}
	ofNews struct {
		News []struct {
			ID tasks.ID `json:"id"`
		} `json:"news"`
	}
)

var (
	byQueueInBody = fromBody(func(b ofQueue) way.Subject { return way.Subject{Queue: b.Queue} })
	byDeclaration = fromBody(func(b ofFunction) way.Subject { return way.Subject{Project: b.Function.Project} })
	byProject     = fromBody(func(p tasks.Project) way.Subject { return way.Subject{Project: p.Name} })
	byFirstID     = fromBody(func(w shapes.Waiting) way.Subject { return byID(cmp.Or(w.IDs...)) })
	// A worker names an attempt in every report.
	byNews = fromBody(func(b ofNews) (s way.Subject) {
		if len(b.News) > 0 {
			s = byID(b.News[0].ID)
		}
		return s
	})
)

// mergePages ends where the first of the pages does: its home may have more that come before the others' next.
func mergePages(r way.Request, parts [][]byte) (any, error) {
	limit, err := limitOf(r)
	if err != nil {
		return nil, err
	}
	all := shapes.Page{Items: []tasks.View{}}
	for _, part := range parts {
		var page shapes.Page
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

func mergeProjects(_ way.Request, parts [][]byte) (any, error) {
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
