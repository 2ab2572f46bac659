package functions

import (
	"context"

	"yr/pkg/yr"
)

// A release is what was said of a draft between two changes. The draft keeps the one before the present one.

// previous is what the draft keeps when next replaces it. Saying the same again is no release.
func previous(draft, next *yr.Function) *yr.Function {
	was, is := *draft, *next
	was.History, is.History = yr.History{}, yr.History{}
	was.Service, is.Service = said(was.Service), said(is.Service)
	if same(&was, &is) {
		return draft.Previous
	}
	was.Service, was.Revision, was.Updated = draft.Service, draft.Revision, draft.Updated
	return &was
}

// said leaves out what was found when the code was loaded.
func said(s yr.Service) yr.Service {
	s.Interface, s.Runtime = "", ""
	return s.WithDefaults()
}

// Previous returns a copy of the release before the present one, for Update, and the draft.
func (r *Registry) Previous(ctx context.Context, u yr.URN) (release, draft *yr.Function, err error) {
	if draft, err = r.Current(ctx, u.Draft()); err != nil {
		return nil, nil, err
	}
	if draft.Previous == nil {
		return nil, nil, NoVersion.Errorf("function %s has no earlier release to go back to; deploy the code that you want", u.Name)
	}
	return new(*draft.Previous), draft, nil
}

// Packages are those that functions run, or would after a rollback.
func (r *Registry) Packages() (uris []string) {
	for _, f := range r.All() {
		if uris = append(uris, f.Package); f.Previous != nil {
			uris = append(uris, f.Previous.Package)
		}
	}
	return uris
}
