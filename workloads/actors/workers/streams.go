package workers

import (
	"context"
	"time"

	core "yr/pkg/yr"
	"yr/sdk/go/datasystem"
	"yr/sdk/go/yr"
	"yr/workloads/actors"
)

// StreamPublisher implements actors.Options.Published. It copies a topic's messages to the stream "actors:TOPIC", if the stream has a
// consumer and free space. It ignores errors, because subscribed actors already have their copies.
func StreamPublisher(clientOf func(context.Context, core.Tenant) (*yr.Client, error)) func(string, actors.Value) {
	return func(topic string, v actors.Value) {
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
		defer cancel()
		client, err := clientOf(ctx, core.DefaultTenant)
		if err != nil {
			return
		}
		name := "actors:" + topic
		if n, _ := client.Data().Consumers(ctx, name); n == 0 {
			return
		}
		if p, err := client.Data().Producer(ctx, name, datasystem.StreamOptions{CleanUp: true}); err == nil {
			_ = p.TrySend(ctx, v.Data)
			_ = p.Close()
		}
	}
}
