package route_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/quota"
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

const anyGPU = "GPU/.+/count"

func withFourGPUs(n *node) {
	n.devices = map[string][]int{"GPU/A100/count": {0, 1, 2, 3}}
	n.resources["GPU/A100/count"] = yr.Amount(4)
}

func withQuotaOfTwoCores(n *node) {
	limits := quota.Limits{quota.CPU: 2000}
	n.quotas = quota.New(quota.Options{Limits: map[yr.Tenant]quota.Limits{yr.DefaultTenant: limits}})
}

// gpuInstance creates an instance, and returns the devices that its process sees.
func (d *driver) gpuInstance(count float64, group string) string {
	d.t.Helper()
	options := &wirepb.Options{CustomResources: map[string]float64{anyGPU: count}, ResourceGroup: group}
	_, id := d.create(yr.NewID().String(), options, "") // with a name, it needs no handle after a crash
	d.event(id, yr.StateRunning)
	return d.n.lastStarted().Env["CUDA_VISIBLE_DEVICES"]
}

func TestAGroupCountsOnceTowardsItsProgramsShare(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, nodes := sharingLab(t, cores(4))
		d := nodes[0].driver(&wirepb.Hello{Job: "a"})
		d.newGroup("g", "", 2)
		require.Equal(t, map[string]float64{"a": 0.5}, shares(nodes[0]), "with an empty bundle")
		_, id := d.create("", &wirepb.Options{Cpu: 1000, ResourceGroup: "g"}, "")
		d.event(id, yr.StateRunning)
		require.Equal(t, map[string]float64{"a": 0.5}, shares(nodes[0]), "with an instance in the bundle")
		nodes[0].batch(&wirepb.Hello{Job: "b"})
		d.call(d.define(half), "who")
		time.Sleep(time.Second)
		require.Equal(t, map[string]float64{"a": 0.5, "b": 0.5}, shares(nodes[0]), "the program has its half already")
	})
}

func TestWhyNamesTheOwnerOfAnEmptyBundle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, cores(2))
		n.driver(&wirepb.Hello{Job: "job-holder"}).newGroup("all", "", 2)
		d := n.driver(&wirepb.Hello{})
		call := d.call(d.define(half), "who")
		d.group("next", "", 1)
		synctest.Wait()
		for _, waiting := range []string{call.String(), "next"} {
			e, _ := n.current().Why(waiting)
			require.Contains(t, e.Reason, "job-holder holds 100%")
		}
	})
}

func TestBundlesCountAgainstTheQuota(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, cores(8), withQuotaOfTwoCores)
		d := n.driver(&wirepb.Hello{})
		refusal := d.groupAnswer(d.group("large", "", 2, 1)).GetStatus()
		require.EqualValues(t, yr.RateLimited, refusal.GetCode())
		require.Contains(t, refusal.GetMessage(), "max_cpu=2000, and this resource group alone needs 3000")

		d.newGroup("first", "", 2)
		outside, _ := d.create("", half, "")
		require.Equal(t, yr.RateLimited, d.result(d.call(outside, "count")).code)
		inside, _ := d.create("", &wirepb.Options{Cpu: 2000, ResourceGroup: "first"}, "")
		require.Equal(t, "1", d.result(d.call(inside, "count")).text, "work in a bundle is not counted again")

		second := d.group("second", "", 1)
		synctest.Wait()
		e, _ := n.current().Why("second")
		require.Contains(t, e.Reason, "max_cpu=2000, uses 2000 and needs 1000 more")
		d.removeGroup("first")
		require.Zero(t, d.groupAnswer(second).GetStatus().GetCode())
	})
}

func TestABundleThatIsEvictedForTheQuotaIsReservedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, cores(8), withQuotaOfTwoCores)
		d := n.driver(&wirepb.Hello{})
		d.newGroup("g", "", 2)
		use := n.current().Running()
		require.Len(t, use, 1)
		require.Equal(t, quota.Use{quota.CPU: 2000}, use[0].Use)
		inside := d.define(&wirepb.Options{Cpu: 1000, ResourceGroup: "g"})
		running := d.call(inside, "hold")
		n.untilHeld()
		n.current().EvictWorker(use[0].ID, "over the quota")
		require.Contains(t, d.result(running).text, "over the quota")
		require.Equal(t, "again", d.result(d.call(inside, "echo again")).text)
	})
}

func TestSurvivorsOfACrashKeepTheirDevices(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, cores(2), withFourGPUs)
		d := n.driver(&wirepb.Hello{Job: "job-1"})
		require.Equal(t, []string{"0,1", "2"}, []string{d.gpuInstance(2, ""), d.gpuInstance(0.5, "")})
		n.crash(d)
		d.resume(nil, nil)
		require.Equal(t, []string{"3", "2"}, []string{d.gpuInstance(1, ""), d.gpuInstance(0.5, "")})
		require.Equal(t, map[string]float64{"job-1": 1}, shares(n))
	})
}

func TestBundlesKeepTheirDevicesAfterACrash(t *testing.T) {
	for _, workersFirst := range []bool{true, false} {
		t.Run(fmt.Sprint("workers return first: ", workersFirst), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newNode(t, cores(2), withFourGPUs)
				d := n.driver(&wirepb.Hello{Job: "job-1"})
				// create returns the frame that repeats the group after a crash.
				create := func(name string, count float64) []byte {
					bundles := []*wirepb.Bundle{{Resources: map[string]float64{anyGPU: count}}}
					ask := &wirepb.GroupAsk_Create{Create: &wirepb.ResourceGroup{Name: name, Bundles: bundles}}
					ask.Create = d.groupAnswer(d.askGroup(&wirepb.GroupAsk{Ask: ask})).GetGroups()[0]
					return wire.AppendMessage(nil, wire.GroupAsk, 1000+d.corr, &wirepb.GroupAsk{Ask: ask})
				}
				require.Equal(t, "0", d.gpuInstance(1, ""))
				used, empty := create("used", 2), create("empty", 1)
				require.Equal(t, "1", d.gpuInstance(1, "used"))
				if !workersFirst {
					n.resumeDelay.Store(int64(2 * time.Second))
				}
				n.crash(d)
				time.Sleep(time.Second)
				d.resume(nil, append(empty, used...))
				require.Equal(t, []string{"2", "3"}, []string{d.gpuInstance(1, "used"), d.gpuInstance(1, "empty")})
			})
		})
	}
}
