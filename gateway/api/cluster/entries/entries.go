// Package entries is the part of the API about log entries that a bug keeps the nodes from applying.
package entries

import (
	"context"
	"net/http"
	"strings"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

// EntryToRefuse is the input of RefuseEntry.
type EntryToRefuse struct {
	Entry   string   `json:"entry" maxLength:"64" doc:"INDEX:TERM:CHECKSUM, as in the status of a halted node."`
	Without []string `json:"without,omitempty" doc:"The names of absent nodes of which you know that they have not applied the entry."`
}

// RefusedEntry is the answer of RefuseEntry.
type RefusedEntry struct {
	Entry string   `json:"entry"`
	Nodes []string `json:"nodes" doc:"The nodes that have saved the decision."`
}

// RefuseEntry is the route of 'atoll cluster refuse'.
var RefuseEntry = api.Op[api.Body[EntryToRefuse], RefusedEntry]{ID: "refuseEntry", Method: "POST", Path: "/refuse", Needs: api.NeedsOperate,
	Audit: "refuse", Summary: "Have all nodes refuse the log entry at which a bug has halted them."}

// Register adds the route to the API. refuse returns the nodes that have saved the decision.
func Register(a *api.API, trail api.Trail, refuse func(ctx context.Context, entry *proto.EntryName, without []string) ([]string, error)) {
	RefuseEntry.Handle(api.Group{API: a, Trail: trail}, func(ctx context.Context, in *api.Body[EntryToRefuse]) (RefusedEntry, error) {
		entry, err := metadata.ParseEntry(in.Body.Entry)
		if err != nil {
			return RefusedEntry{}, api.Invalid("%v", err)
		}
		detail := ""
		if len(in.Body.Without) > 0 {
			detail = "without " + strings.Join(in.Body.Without, ",")
		}
		nodes, err := refuse(ctx, entry, in.Body.Without)
		api.Record(ctx, in.Body.Entry, detail, err)
		if err != nil {
			return RefusedEntry{}, &api.Error{Status: http.StatusConflict, Code: "refusal_failed", Message: err.Error()}
		}
		return RefusedEntry{Entry: in.Body.Entry, Nodes: nodes}, nil
	})
}
