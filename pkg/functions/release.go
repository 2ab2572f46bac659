package functions

import (
	"context"

	"yr/pkg/yr"
)

// A release is the definition of a draft between two changes. The draft keeps the previous release for a rollback.

// previous returns the release to keep when next replaces the draft. An identical definition is not a new release.
func previous(draft, next *yr.Function) *yr.Function {
	was, is := *draft, *next
	was.History, is.History = yr.History{}, yr.History{}
	was.Service, is.Service = declaredSettings(was.Service), declaredSettings(is.Service)
	if same(&was, &is) {
		return draft.Previous
	}
	was.Service, was.Revision, was.Updated = draft.Service, draft.Revision, draft.Updated
	return &was
}

// declaredSettings returns the settings without the fields that were detected by loading the code.
func declaredSettings(s yr.Service) yr.Service {
	s.Interface, s.Runtime, s.Port, s.UsesAppData = "", "", 0, false
	return s.WithDefaults()
}

// Previous returns a copy of the previous release, which can be passed to Update, and the current draft.
func (r *Registry) Previous(ctx context.Context, u yr.URN) (release, draft *yr.Function, err error) {
	if draft, err = r.Current(ctx, u.Draft()); err != nil {
		return nil, nil, err
	}
	if err := CheckStandalone(draft); err != nil {
		return nil, nil, err
	}
	if draft.Previous == nil {
		return nil, nil, NoVersion.Errorf("function %s has no earlier release to go back to; deploy the code that you want", u.Name)
	}
	return new(*draft.Previous), draft, nil
}

// Packages returns the URIs of the packages that functions use now, or would use after a rollback.
func (r *Registry) Packages() (uris []string) {
	for _, f := range r.All() {
		uris = append(uris, f.Package)
		if f.Previous != nil {
			uris = append(uris, f.Previous.Package)
		}
	}
	return uris
}
