package actors

import (
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/quota"
	"yr/pkg/share"
	"yr/pkg/yr"
)

func TestSlowMessagesOfOneTenantLeaveRoomAndSendersForAnother(t *testing.T) {
	l, limits := newCluster(t), quota.Limits{quota.ActorMessages: maxSenders}
	var ofShop atomic.Int64
	a := l.node("a", func(o *Options) {
		quotas := quota.New(quota.Options{Limits: map[yr.Tenant]quota.Limits{"lab": limits}})
		o.Shares = &share.Shares{Quotas: quotas, ByDefault: func() bool { return true }}
		o.Workers = workersFunc(func(t *Turn) (Outcome, error) {
			if t.To.System == "orders" {
				ofShop.Add(1)
			} else {
				<-l.gate
			}
			return Outcome{}, nil
		})
	})
	release := sync.OnceFunc(func() { close(l.gate) })
	defer release()
	a.hosts(func(t *Type) { t.Code = []byte(`{"tenant": "lab"}`) })
	a.hosts(func(t *Type) { t.System, t.Name, t.Code = "orders", "orders", []byte(`{"tenant": "shop"}`) })
	for i := range maxSenders {
		a.send(Message{To: id(strconv.Itoa(i)), Action: "add", Due: time.Now()})
	}
	l.until("lab has its quota", func() bool { return a.outbox.shares.meter.Room("lab") == 0 })
	_, err := a.messageWrites(Message{To: id("more"), Action: "add", Due: time.Now()})
	require.ErrorContains(t, err, "yr tenants quota lab max_actor_messages=VALUE")

	a.send(Message{To: yr.Actor{System: "orders", Name: "x"}, Action: "add", Due: time.Now()})
	l.until("shop's message is delivered", func() bool { return ofShop.Load() > 0 })
	release()
	l.until("lab's messages are delivered", func() bool { return a.outbox.shares.meter.Room("lab") == maxSenders })
}
