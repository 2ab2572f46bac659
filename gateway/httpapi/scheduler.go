package httpapi

// The responses of the routes below /global-scheduler.

// MasterInfoPath is answered without a token, in part.
const MasterInfoPath = "/global-scheduler/masterinfo"

// MasterInfo is what a joining node and `yr status` learn first.
type MasterInfo struct {
	MasterAddress    string   `json:"master_address"`
	MetaStoreAddress string   `json:"meta_store_address"`
	Frontend         string   `json:"frontend_address,omitempty"` // of the node that answers
	FrontendURL      string   `json:"frontend_url,omitempty"`
	PublicURL        string   `json:"public_url,omitempty"`
	Actors           string   `json:"actors,omitempty"`
	MetaService      string   `json:"meta_service_address,omitempty"`
	Masters          []string `json:"masters"` // where to join: the leader first
	Edition          string   `json:"edition,omitempty"`
	ScheduleTopo     Topology `json:"schedule_topo"`
}

// Topology lists the nodes.
type Topology struct {
	Members []TopologyMember `json:"members"`
}

// TopologyMember is one node.
type TopologyMember struct {
	Name    string `json:"name"`
	Address string `json:"address"`
}

// Resources is the answer of /global-scheduler/resources.
type Resources struct {
	Resource ResourceUnit `json:"resource"`
}

// ResourceUnit is what the cluster, or one node as a fragment of it, has to offer.
type ResourceUnit struct {
	ID          string                  `json:"id"`
	OwnerID     string                  `json:"ownerId"`
	Capacity    Amounts                 `json:"capacity"`
	Allocatable Amounts                 `json:"allocatable"`
	ActualUse   Amounts                 `json:"actualUse"`
	NodeLabels  map[string]string       `json:"nodeLabels"`
	Fragment    map[string]ResourceUnit `json:"fragment,omitempty"`
}

// Amounts are resources by name.
type Amounts struct {
	Resources map[string]Amount `json:"resources"`
}

// Amount is one scalar resource; limit is its capacity.
type Amount struct {
	Scalar Scalar `json:"scalar"`
}

// Scalar is a number of a resource's unit.
type Scalar struct {
	Value float64 `json:"value"`
	Limit float64 `json:"limit"`
}
