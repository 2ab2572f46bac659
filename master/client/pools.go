package client

import (
	"context"
	"encoding/json"

	"google.golang.org/grpc"

	"yr/master/masterpb"
	"yr/pkg/yr"
)

// maxPoolStatus is enough for the machines of several pools of the largest size.
const maxPoolStatus = 64 << 20

// Pools returns the unmet demand and the node pools.
func (c *Client) Pools(ctx context.Context) (yr.PoolStatus, error) {
	var response *masterpb.PoolsResponse
	err := c.ask(ctx, func(ctx context.Context, leader masterpb.MasterClient) (err error) {
		response, err = leader.Pools(ctx, &masterpb.PoolsRequest{}, grpc.MaxCallRecvMsgSize(maxPoolStatus))
		return err
	})
	pools := yr.PoolStatus{Demand: []yr.DemandView{}, Pools: []yr.PoolView{}}
	if err == nil && len(response.GetStatus()) > 0 {
		err = json.Unmarshal(response.GetStatus(), &pools)
	}
	return pools, err
}

// ChangePool has the leader apply a change. Repeating it has no further effect.
func (c *Client) ChangePool(ctx context.Context, change yr.PoolChange) error {
	encoded, err := json.Marshal(change)
	if err != nil {
		return yr.Wrap("change the pool", yr.ParamInvalid, err)
	}
	return c.ask(ctx, func(ctx context.Context, leader masterpb.MasterClient) error {
		_, err := leader.Pools(ctx, &masterpb.PoolsRequest{Change: encoded})
		return err
	})
}
