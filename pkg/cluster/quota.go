package cluster

import (
	"context"
	"errors"
	"slices"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// quotaCheckInterval is how often a member checks whether it has reached its quota.
const quotaCheckInterval = 2 * time.Second

// clearQuotaAlarm clears the alarm with which etcd refuses writes after reaching its quota. It compacts old revisions,
// and succeeds if the remaining data fits.
func (e *engine) clearQuotaAlarm() {
	server, threshold := e.etcd.Server, e.member.options.QuotaBytes/10*9
	alarm := &clientv3.AlarmMember{MemberID: uint64(server.MemberID()), Alarm: etcdserverpb.AlarmType_NOSPACE}
	if !slices.ContainsFunc(server.Alarms(), func(a *etcdserverpb.AlarmMember) bool {
		return a.GetAlarm() == alarm.Alarm && a.GetMemberID() == alarm.MemberID
	}) {
		return
	}
	ctx, cancel := context.WithTimeout(e.life, requestTimeout)
	defer cancel()
	var err error
	if server.Backend().Size() > threshold {
		_, err = e.client.Compact(ctx, server.KV().Rev(), clientv3.WithCompactPhysical())
		compacted := errors.Is(err, rpctypes.ErrCompacted) // by another master or an earlier attempt
		if compacted && e.shrunkAt == server.KV().Rev() {
			return
		}
		if err == nil || compacted {
			e.shrunkAt, err = server.KV().Rev(), server.Defragment()
		}
	}
	if err == nil && server.Backend().Size() <= threshold {
		_, err = e.client.AlarmDisarm(ctx, alarm)
	}
	if err != nil && e.life.Err() == nil {
		e.member.options.Log.Warn().Err(err).Msg("the registry has reached its quota, and its old revisions could not be given up")
	}
}

// Size returns the bytes that the database uses, and its quota.
func (m *Member) Size() (used, quota uint64) {
	if e := m.engine.Load(); e != nil {
		used = uint64(max(e.etcd.Server.Backend().SizeInUse(), 0))
	}
	return used, uint64(max(m.options.QuotaBytes, 0))
}
