package spawn

// The node's side of `yr actors import`. The command reads and decrypts Spawn's table, so the node needs neither the
// database nor its key.

import (
	"encoding/json"
	"errors"
	"net/http"

	"golang.org/x/sync/errgroup"

	"yr/gateway/httpapi"
	pb "yr/gateway/spawn/spawnpb"
	"yr/pkg/yr"
	"yr/workloads/actors"
)

const (
	maxImportBody = 3 * actors.MaxValue // a batch, and then a state of the largest size, in base64
	importWorkers = 64                  // states that are written at a time, so that the records can batch them
)

// Import stores a batch of states. A state that is refused does not hold up the others.
func (h *Handler) Import(w http.ResponseWriter, r *http.Request) {
	var batch yr.ActorImport
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxImportBody)).Decode(&batch); err != nil {
		httpapi.Fail(w, yr.Wrap("read the states", yr.ParamInvalid, err))
		return
	}
	answer := yr.ActorImportAnswer{Results: make([]yr.ImportResult, len(batch.States)), Encrypted: h.Actors.Encrypts()}
	group, ctx := errgroup.WithContext(r.Context())
	group.SetLimit(importWorkers)
	for i, s := range batch.States {
		group.Go(func() error {
			state := actors.State{Value: unpack(&pb.Packed{Type: s.Type, Data: s.Data}, nil), Tags: s.Tags}
			outcome, err := h.Actors.Import(ctx, s.Actor, state, batch.Overwrite)
			if errors.Is(err, yr.ParamInvalid) {
				answer.Results[i] = yr.ImportResult{Outcome: yr.ImportRefused, Reason: yr.Reason(err)}
				return nil
			}
			answer.Results[i].Outcome = outcome
			return err
		})
	}
	if err := group.Wait(); err != nil {
		httpapi.Fail(w, err)
		return
	}
	httpapi.JSON(w, answer)
}
