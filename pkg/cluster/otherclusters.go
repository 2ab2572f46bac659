package cluster

// Two clusters whose masters are configured together must never go on side by side. A master compares its cluster with
// that of each configured master that is no member. Silence proves nothing, so it asks until it has an answer.

import (
	"context"
	"slices"
	"time"

	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"

	"yr/pkg/retry"
	"yr/pkg/yr"
)

// compareInterval is the pause between the questions to masters that have not answered.
const compareInterval = 2 * time.Second

// checkCluster fails if a configured master answers for another cluster. Those that are silent are asked again in the
// background.
func (e *engine) checkCluster(ctx context.Context) error {
	if !e.plan.several {
		return nil
	}
	always := func(context.Context, answer) bool { return true }
	silent, err := e.compareClusters(ctx, e.member.options.Peers.others(), always)
	if err == nil && len(silent) > 0 {
		e.work.Go(func() { e.keepComparing(silent) })
	}
	return err
}

// keepComparing ends this member when it finds another cluster that can accept writes. A cluster without a majority
// cannot, so an old master that returns after `yr recover` does not stop the recovered one.
func (e *engine) keepComparing(undecided []Voter) {
	for len(undecided) > 0 && retry.Sleep(e.life, retry.UntilTick(compareInterval)) {
		var err error
		undecided, err = e.compareClusters(e.life, undecided, e.member.prober.hasMajority)
		if err != nil {
			e.member.fail(err)
			return
		}
	}
}

// clusterTest says something about the cluster of a master that has answered.
type clusterTest func(context.Context, answer) bool

// compareClusters asks those of the masters that are no members. It fails if one has another cluster that conflicts,
// and otherwise returns the masters that are not known to belong to this cluster.
func (e *engine) compareClusters(ctx context.Context, masters []Voter, conflicts clusterTest) ([]Voter, error) {
	members := e.members()
	unknown := slices.DeleteFunc(slices.Clone(masters), func(v Voter) bool {
		return slices.ContainsFunc(members, func(m *membership.Member) bool {
			return slices.Contains(m.PeerURLs, peerURL(v.Address))
		})
	})
	var undecided []Voter
	answers, errs := e.member.prober.askAll(ctx, unknown)
	for i, a := range answers {
		switch {
		case errs[i] == nil && a.cluster == e.etcd.Server.Cluster().ID().String():
		case errs[i] == nil && conflicts(ctx, a):
			return nil, &yr.Error{
				Op: "compare the masters' clusters", Code: yr.ParamInvalid, Err: ErrOtherCluster,
				Msg: describe(unknown[i:i+1]) + " and this master have separate clusters; " +
					"run `yr reset-node` on the one whose data is not wanted, and start it again",
			}
		default:
			undecided = append(undecided, unknown[i])
		}
	}
	return undecided, nil
}

// hasMajority reports whether most voters of an answer's cluster answer for that cluster.
func (p *prober) hasMajority(ctx context.Context, of answer) bool {
	var voters []Voter
	for i := range of.members {
		if member := &of.members[i]; !member.IsLearner {
			voters = append(voters, Voter{member.Name, addressOf(member)})
		}
	}
	running := 0
	answers, errs := p.askAll(ctx, voters)
	for i, a := range answers {
		if errs[i] == nil && a.cluster == of.cluster {
			running++
		}
	}
	return running > len(voters)/2
}
