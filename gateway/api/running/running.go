// Package running declares the routes by which sites report the images that they run.
package running

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/oci/reference"
)

// Bounds of a report.
const (
	MaxReportBytes = 24 << 20
	MaxReportLines = 120_000
	// MaxPlaces is how many places of an image are named. The others are counted.
	MaxPlaces     = 50
	MaxPlaceBytes = 200
)

// RunningReport is a reporter's whole list.
type RunningReport struct {
	Lines              string `json:"lines" doc:"A line for each image, with tabs between: its name, the engine's ID of it, the number of unnamed places, and the places. Only a name or an ID is required."`
	AllowEmpty         bool   `json:"allow_empty,omitempty" doc:"Confirms that nothing runs, if there are no lines."`
	SilentAfterSeconds int64  `json:"silent_after_seconds,omitempty" minimum:"0" maximum:"3000000000" doc:"When the next report is overdue. By default as before, or after a day."`
}

// OfReporter is the input of RemoveReporter.
type OfReporter struct {
	Name string `path:"name" maxLength:"128"`
}

// ReportInput is the input of Report.
type ReportInput struct {
	OfReporter
	Body RunningReport
}

// Reporter is a Kubernetes cluster, a host or a script that reports.
type Reporter struct {
	Name     string     `json:"name"`
	Account  string     `json:"account,omitempty" doc:"Who may report under this name, besides operators."`
	Reported *time.Time `json:"reported,omitempty" doc:"Absent until its first report is whole."`
	Silent   bool       `json:"silent" doc:"Its next report is overdue. The last one still counts."`
	Images   int        `json:"images" doc:"The tags and digests on its list."`
	Denied   int        `json:"denied" doc:"The images that are not held, since its account may not pull them."`
}

// Reported says what a report has changed.
type Reported struct {
	Reporter
	Added     int      `json:"added"`
	Removed   int      `json:"removed"`
	Elsewhere int      `json:"elsewhere" doc:"How many of its images are in registries that this one does not cache."`
	Warnings  []string `json:"warnings,omitempty"`
}

// RunningImage is a tag or digest on one reporter's list.
type RunningImage struct {
	Repository string   `json:"repository" doc:"That of another registry begins with its host."`
	Tag        string   `json:"tag,omitempty"`
	Digest     string   `json:"digest,omitempty" doc:"With a tag, what that points at now."`
	Reporter   string   `json:"reporter" doc:"It is (hidden), and there are no places, unless you operate the cluster, administer the repository or are in its project."`
	Places     []string `json:"places,omitempty"`
	MorePlaces int      `json:"more_places,omitempty"`
	Missing    string   `json:"missing,omitempty" enum:"deleted,absent,banned,refused,broken,not_cached,partly_cached" doc:"With show=missing: why it can't be pulled without an upstream."`
	Remedy     string   `json:"remedy,omitempty"`
}

// Name returns the image as it was reported, without this registry's host.
func (i RunningImage) Name() string {
	if i.Tag != "" {
		return i.Repository + ":" + i.Tag
	}
	return i.Repository + "@" + i.Digest
}

// Reason returns Missing for people.
func (i RunningImage) Reason() string { return strings.ReplaceAll(i.Missing, "_", " ") }

// Where returns the first places in one line.
func (i RunningImage) Where() string {
	const shown = 5
	named := i.Places[:min(len(i.Places), shown)]
	if others := len(i.Places) - len(named) + i.MorePlaces; others > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(named, ", "), others)
	}
	return strings.Join(named, ", ")
}

// What ListInput.Show and RunningImage.Missing can be, as far as callers decide by them.
const (
	ShowMissing   = "missing"
	ShowElsewhere = "elsewhere"
	Deleted       = "deleted"
)

// ListInput is the input of List.
type ListInput struct {
	api.Page
	Repository string `query:"repository" maxLength:"255" doc:"A repository, a project, or a pattern like shop/**."`
	Reference  string `query:"reference" maxLength:"255" doc:"A tag or digest in that repository. Its image counts under all its names."`
	Earlier    bool   `query:"earlier" doc:"The images that this tag has named before count too."`
	Reporter   string `query:"reporter" maxLength:"128" doc:"Only the list of this reporter."`
	Show       string `query:"show" enum:"missing,elsewhere" doc:"Only what could not be pulled now, or what runs from other registries."`
}

// mayReport requires the permission before a report is read.
var mayReport = api.Require("", func(ctx context.Context, g api.Group, _ string) error {
	who := api.CallerOf(ctx)
	if g.API.Open() || g.API.Operates(ctx) || g.Store.LocalPolicy().Reports(who.Subject) {
		return nil
	}
	return api.Denied("%s may not report running images: ask an operator for the permission report (docs/running.md#let-sites-report)", who.Name())
})

// The routes.
var (
	Report = api.Op[ReportInput, Reported]{ID: "reportRunning", Method: "PUT", Path: "/reporters/{name}", Needs: api.NeedsLogin, On: mayReport,
		Audit: "running report", MaxBodyBytes: MaxReportBytes, Summary: "Replace a reporter's list of running images. No rule deletes them."}
	ListReporters = api.Op[api.Page, api.List[Reporter]]{ID: "listReporters", Method: "GET", Path: "/reporters", Needs: api.NeedsLogin,
		Summary: "Your reporters, or all if you operate the cluster."}
	RemoveReporter = api.Op[OfReporter, Reporter]{ID: "removeReporter", Method: "DELETE", Path: "/reporters/{name}", Needs: api.NeedsLogin, On: mayReport,
		Audit: "reporter remove", Summary: "Remove a reporter. Rules may then delete its images."}
	List = api.Op[ListInput, api.List[RunningImage]]{ID: "listRunning", Method: "GET", Path: "/running", Needs: api.NeedsRights, On: api.Filtered("repository"),
		Summary: "What runs where, of the images that you may pull."}
)

// ParseName splits an image as engines name it. The host is empty if it has none. A name with neither a tag nor a digest means latest.
func ParseName(text string) (host string, image reference.Reference, err error) {
	if reference.MayHaveHost(text) {
		host, text, _ = strings.Cut(text, "/")
		if !hostGrammar.MatchString(host) {
			return "", image, fmt.Errorf("%.100q is no host", host)
		}
	}
	if image, err = reference.Parse(text); image.Digest == "" {
		image.Tag = cmp.Or(image.Tag, "latest")
	}
	return strings.TrimSuffix(strings.ToLower(host), ":443"), image, err
}

var hostGrammar = regexp.MustCompile(`^[\w.:\[\]-]{1,200}$`)
