// Package trends is the part of the API that tells how storage and pulls develop, what takes the space, and when the disks will be full.
package trends

import (
	"context"
	"net/http"
	"time"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
)

// DaysKept is how many days are on record, with today.
const DaysKept = metadata.DaysKept

// Days are the last days of a repository, a project or the cluster.
type Days struct {
	Name string `json:"name" doc:"A repository, a project as team/**, or ** for all."`
	Days []Day  `json:"days" doc:"The last 90 days, the oldest first and today last. They are fewer if the cluster has not recorded them for as long."`
}

// Day is one day in UTC.
type Day struct {
	Date  string `json:"date" format:"date"`
	Bytes uint64 `json:"bytes" doc:"The size at the end of the day, or now. It counts each blob once, with history and without parity."`
	Pulls uint64 `json:"pulls"`
}

// Largest is what takes the most space right below a prefix.
type Largest struct {
	Items      []Share `json:"items" doc:"The largest first. A blob counts for each of them that has it."`
	Incomplete bool    `json:"incomplete,omitempty" doc:"There are too many names to compare them all, so these are the largest of the first ones."`
}

// Share is the size of a repository or a prefix.
type Share struct {
	Name         string `json:"name"`
	Bytes        uint64 `json:"bytes"`
	HistoryBytes uint64 `json:"history_bytes" doc:"The part of bytes that only history keeps."`
}

type routes struct {
	api   *api.API
	store *metadata.Store
	room  func() Room
}

// The routes about trends.
var (
	GetUsageDays = api.Op[GetUsageDaysInput, Days]{ID: "getUsageDays", Method: "GET", Path: "/usage/days", Needs: api.NeedsRights,
		On: api.Require("name", pullsAll),
		Summary: "The size and the pulls of a repository, a project or the cluster on each of the last 90 days. You must be allowed to pull " +
			"all of it."}
	GetLargest = api.Op[GetLargestInput, Largest]{ID: "getLargest", Method: "GET", Path: "/usage/largest", Needs: api.NeedsRights,
		On: api.Filtered("name"), Summary: "The largest repositories and prefixes right below a prefix, of those that you may pull all of."}
	GetForecast = api.Op[api.None, Forecast]{ID: "getForecast", Method: "GET", Path: "/usage/forecast", Needs: api.NeedsOperate,
		Summary: "When the disks will be full if the cluster goes on growing as in the last 30 days."}
)

// Register adds the routes to the API. room says what the disks can still take.
func Register(a *api.API, store *metadata.Store, room func() Room) {
	r := routes{a, store, room}
	g := api.Group{API: a}
	GetUsageDays.Handle(g, r.getDays)
	GetLargest.Handle(g, r.getLargest)
	GetForecast.Handle(g, r.getForecast)
}

// GetUsageDaysInput is the input of GetUsageDays.
type GetUsageDaysInput struct {
	Name string `query:"name" default:"**" maxLength:"255" doc:"A repository, a prefix like team/**, or ** for all."`
}

// pullsAll requires the pull permission for all of a scope that has days.
func pullsAll(ctx context.Context, g api.Group, name string) error {
	switch scope, err := policy.ParseScope(name); {
	case err != nil:
		return api.Invalid("%v", err)
	case !metadata.HasDays(scope):
		return api.Invalid("days are not recorded for %s: name a repository, a project as team/**, or ** for all", name)
	case !scope.Tree:
		return g.API.CheckRights(ctx, scope.Name, policy.Pull)
	case g.API.PullsAll(ctx, name):
		return nil
	case !api.CallerOf(ctx).Presented:
		return &api.Error{Status: http.StatusUnauthorized, Code: "unauthenticated", Message: "log in first, with a name and a password or secret"}
	}
	return api.Denied("you may not pull from all of %s: name a project or a repository that you may pull from", name)
}

func (r routes) getDays(ctx context.Context, in *GetUsageDaysInput) (Days, error) {
	scope, _ := policy.ParseScope(in.Name) // pullsAll has refused what is none.
	days, err := r.days(ctx, scope)
	return Days{in.Name, days}, err
}

func (r routes) days(ctx context.Context, scope policy.Scope) (days []Day, err error) {
	recorded, err := r.store.UsageDays(ctx, scope)
	for _, day := range recorded {
		days = append(days, Day{day.Begins.Format(time.DateOnly), day.Bytes, day.Pulls})
	}
	return days, err
}

// GetLargestInput is the input of GetLargest.
type GetLargestInput struct {
	Name  string `query:"name" default:"**" maxLength:"255" doc:"A prefix like team/**, or ** for all."`
	Limit int    `query:"limit" minimum:"1" maximum:"100" default:"10" doc:"How many entries the answer has at most."`
}

func (r routes) getLargest(ctx context.Context, in *GetLargestInput) (Largest, error) {
	if scope, err := policy.ParseScope(in.Name); err != nil || !scope.Tree {
		return Largest{}, api.Invalid("this is no prefix: write team/**, or ** for all repositories")
	}
	rows, complete, err := r.store.LargestBelow(ctx, in.Name, in.Limit, func(name string) bool { return r.api.PullsAll(ctx, name) })
	largest := Largest{Items: []Share{}, Incomplete: !complete && len(rows) > 0} // Strangers don't learn that a prefix is large.
	for _, row := range rows {
		largest.Items = append(largest.Items, Share{row.Scope, row.GetBytes(), row.GetHistoryBytes()})
	}
	return largest, err
}
