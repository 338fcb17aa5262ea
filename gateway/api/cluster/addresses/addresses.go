// Package addresses declares the part of the API that manages floating addresses.
package addresses

import "github.com/atollregistry/atoll/gateway/api"

// HelperPath is where the helper asks for its orders. It exists only on a node's socket, and is no part of the API.
const HelperPath = "/address-helper"

// FloatingAddress is an address that the cluster moves between its nodes.
type FloatingAddress struct {
	Address  string   `json:"address"`
	State    string   `json:"state" doc:"held, moving, unheld or contested. Later releases may add words."`
	Node     string   `json:"node,omitempty" doc:"The node that is to hold it."`
	Holders  []string `json:"holders" doc:"The nodes that say that they hold it, and the hardware address of another machine that does."`
	Problem  string   `json:"problem,omitempty" doc:"Absent if it has exactly one holder, and works there."`
	Unserved bool     `json:"unserved,omitempty" doc:"Clients can't connect to it: it has no holder, or fails there."`
}

// NewAddresses is the body of AddAddresses.
type NewAddresses struct {
	Addresses []string `json:"addresses" minItems:"1" maxItems:"64" doc:"IPv4 or IPv6 addresses, without a prefix length."`
}

// Named has a request name a floating address.
type Named struct {
	Address string `path:"address" maxLength:"64"`
}

// The routes about floating addresses.
var (
	ListAddresses = api.Op[api.Page, api.List[FloatingAddress]]{ID: "listAddresses", Method: "GET", Path: "/addresses", Needs: api.NeedsOperate,
		Summary: "All floating addresses and their holders. It works without a quorum."}
	AddAddresses = api.Op[api.Body[NewAddresses], api.List[FloatingAddress]]{ID: "addAddresses", Method: "POST", Path: "/addresses",
		Needs: api.NeedsOperate, Audit: "address add", Summary: "Add floating addresses, all or none. Those that the cluster has already stay."}
	RemoveAddress = api.Op[Named, api.None]{ID: "removeAddress", Method: "DELETE", Path: "/addresses/{address}", Needs: api.NeedsOperate,
		Audit: "address remove", Summary: "Remove a floating address. Connections to it break."}
)
