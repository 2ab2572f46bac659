package meta

import (
	"maps"
	"net/http"
	"slices"

	"yr/gateway/httpapi"
	"yr/pkg/functions"
	"yr/pkg/yr"
)

// clusterID is what the only cluster is called.
const clusterID = "cluster001"

// reservation is the body of every method.
type reservation struct {
	FuncName, Version, InstanceLabel string
	InstanceConfigInfos              []struct{ MinInstance, MaxInstance number }
}

func readReservation(r *http.Request) (b reservation, u yr.URN, err error) {
	err = read(r, &b)
	httpapi.SetAuditSubject(r.Context(), b.FuncName)
	return b, resolveURN(r, b.FuncName, b.Version), err
}

func showBounds(b yr.Bounds) []fields {
	return []fields{{"clusterId": clusterID, "minInstance": b.Min, "maxInstance": b.Max}}
}

func (h Handler) reserve(r *http.Request) (fields, error) {
	b, u, err := readReservation(r)
	switch {
	case err != nil:
		return nil, err
	case b.InstanceLabel == "" && r.Method == http.MethodPost:
		return nil, functions.Invalid.Errorf("instanceLabel is empty; name the pool, or change the one without a label with PUT")
	case len(b.InstanceConfigInfos) != 1:
		return nil, functions.Invalid.Errorf("instanceConfigInfos has %d entries; give one, for this cluster", len(b.InstanceConfigInfos))
	}
	bounds := yr.Bounds{Min: int(b.InstanceConfigInfos[0].MinInstance), Max: int(b.InstanceConfigInfos[0].MaxInstance)}
	return success(fields{
		"instanceConfigInfos": showBounds(bounds),
		"reserveInsBaseInfo":  fields{"funcName": u.Name, "version": u.Version, "instanceLabel": b.InstanceLabel},
	}), h.Registry.Reserve(r.Context(), u, b.InstanceLabel, bounds)
}

func (h Handler) reserved(r *http.Request) (fields, error) {
	b, u, err := readReservation(r)
	if err != nil {
		return nil, err
	}
	f, err := h.Registry.Current(r.Context(), u)
	if err != nil {
		return nil, err
	}
	pools := map[string]yr.Bounds{"": f.Service.Instances}
	maps.Copy(pools, f.Reserved)
	results := []fields{}
	for _, label := range slices.Sorted(maps.Keys(pools)) {
		if b.InstanceLabel == "" || b.InstanceLabel == label {
			results = append(results, fields{"instanceLabel": label, "instanceConfigInfos": showBounds(pools[label])})
		}
	}
	return success(fields{"total": len(results), "results": results}), nil
}

func (h Handler) unreserve(r *http.Request) (fields, error) {
	b, u, err := readReservation(r)
	if err != nil {
		return nil, err
	}
	return success(fields{}), h.Registry.Unreserve(r.Context(), u, b.InstanceLabel)
}
