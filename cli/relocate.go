package cli

import (
	"context"

	"yr/gateway/client/apps"
	"yr/workloads/appspec"
)

// Relocate moves the application and its lasting folders to another node.
func (a Application) Relocate(ctx context.Context, req appspec.Relocation) error {
	done, err := apps.Of(a.Client).Relocate(ctx, a.ID, req)
	if err != nil {
		return err
	}
	return a.Out.Value(done, func() {
		if done.From == done.To {
			a.Out.Printf("%s is already on node %s\n", a.Name, done.To)
			return
		}
		a.Out.Printf("%s has moved from node %s to node %s\n", a.Name, done.From, done.To)
		for _, note := range done.Notes {
			a.Out.Printf("%s\n", note)
		}
	})
}
