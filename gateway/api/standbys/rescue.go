package standbys

import (
	"fmt"
	"strings"

	"github.com/atollregistry/atoll/gateway/api"
)

// The outcomes of a rescue for one record.
const (
	Rescued   = "rescued"
	Conflict  = "conflict"
	Manual    = "manual"
	Refused   = "refused"
	Discarded = "discarded"
)

// RescueOptions say what to do with the images and changes that only this site has.
type RescueOptions struct {
	Repositories string `json:"repositories,omitempty" maxLength:"255" doc:"Only the images of this repository, or of a pattern like team/**."`
	DryRun       bool   `json:"dry_run,omitempty" doc:"Only say what would happen."`
	Force        bool   `json:"force,omitempty" doc:"Do without changes of rules that the primary lacks; with repositories, without any restriction."`
	Discard      bool   `json:"discard,omitempty" doc:"Delete them for good instead."`
}

// RescueReport says what a rescue has done.
type RescueReport struct {
	Records []RescuedRecord   `json:"records" doc:"The first 10,000 of each outcome."`
	Counts  map[string]uint64 `json:"counts" doc:"By outcome."`
}

// RescuedRecord is a tag, an image or a rule.
type RescuedRecord struct {
	What    string `json:"what"`
	Outcome string `json:"outcome" enum:"rescued,conflict,manual,refused,discarded" doc:"In a conflict, the image arrives without its tag."`
	Reason  string `json:"reason,omitempty"`
	By      string `json:"by,omitempty" doc:"Who has pushed, changed or removed it at this site."`
}

// Summary has the counts in words.
func (r RescueReport) Summary() string {
	var counts []string
	for _, outcome := range []string{Rescued, Conflict, Manual, Refused, Discarded} {
		if r.Counts[outcome] > 0 {
			counts = append(counts, fmt.Sprint(outcome, ": ", r.Counts[outcome]))
		}
	}
	return strings.Join(counts, ", ")
}

// Rescue is the route.
var Rescue = api.Op[struct{ Body RescueOptions }, RescueReport]{ID: "rescueSite", Method: "POST", Path: "/standby/rescue",
	Needs: api.NeedsOperate, On: api.Unrestricted("repositories"), Audit: "standby rescue",
	Summary: "Bring what only this site has to the primary. It can be cut off and repeated."}
