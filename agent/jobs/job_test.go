package jobs_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"yr/agent/jobs"
	"yr/agent/peers"
	"yr/pkg/wire/wirepb"
)

// After a crash, a worker that runs a peer's nested call can resume before the job's driver does.
func TestTheNodeOfAResumedDriverIsTheHomeOfItsJob(t *testing.T) {
	table, peer, info := jobs.New(nil, nil, nil, nil), &peers.Peer{}, &wirepb.JobInfo{Job: "job-1"}
	j := table.Ensure(info)
	j.AssumeHome(peer)
	require.Same(t, peer, j.Home())
	j.AddDriver()
	require.Nil(t, j.Home())
	require.Nil(t, table.Recover(peer, info).Home())
}

// Otherwise neither node would end a job whose driver has exited during the crash.
func TestTwoNodesAreNotTheHomeOfEachOther(t *testing.T) {
	j, peer := jobs.New(nil, nil, nil, nil).Ensure(&wirepb.JobInfo{Job: "job-1"}), &peers.Peer{}
	j.AssumeHome(peer)
	j.MirroredBy(peer)
	require.Nil(t, j.Home())
}
