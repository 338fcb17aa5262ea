package vulnerabilities

import (
	"time"

	"github.com/atollregistry/atoll/gateway/api/packages"
)

// Image has the findings of a tag or digest.
type Image struct {
	Repository string   `json:"repository"`
	Reference  string   `json:"reference"`
	Platforms  []Report `json:"platforms"`
}

// Counts are numbers of vulnerabilities. One that is in several packages or images counts once, with its highest severity.
type Counts struct {
	Critical int `json:"critical"`
	High     int `json:"high"`
	Medium   int `json:"medium"`
	Low      int `json:"low"`
	Unknown  int `json:"unknown"`
	Fixable  int `json:"fixable" doc:"How many of them have a fix."`
}

// Total adds up the severities.
func (c Counts) Total() int { return c.Critical + c.High + c.Medium + c.Low + c.Unknown }

// CountOf counts the vulnerabilities of some findings.
func CountOf(findings []Finding) (c Counts) {
	ranks, fixable := map[string]int{}, map[string]bool{}
	for _, f := range findings {
		if ranks[f.ID] = max(ranks[f.ID], f.Severity.Rank()); f.Fix != "" {
			fixable[f.ID] = true
		}
	}
	for _, rank := range ranks {
		*[]*int{&c.Unknown, &c.Low, &c.Medium, &c.High, &c.Critical}[rank]++
	}
	c.Fixable = len(fixable)
	return c
}

// Coverage says how many images an answer is about, each platform as one.
type Coverage struct {
	Feed   *Feed  `json:"feed,omitempty" doc:"Absent if no feed is loaded."`
	Reason string `json:"reason,omitempty" doc:"Why no image can be compared, and what to do."`

	Compared    int `json:"compared" doc:"Images whose layers were all examined and compared with the feed."`
	Partly      int `json:"partly" doc:"Those of them that have packages which the feed does not cover, or no packages at all."`
	Waiting     int `json:"waiting" doc:"Images that have not been examined or compared yet."`
	NotExamined int `json:"not_examined" doc:"Images with a layer that can't be examined."`

	Incomplete bool      `json:"incomplete,omitempty" doc:"The numbers leave out images that the search has not come to. The last page counts all."`
	Counted    time.Time `json:"counted,omitzero" doc:"When the oldest part of the totals was counted. Absent if all were counted for this answer."`
}

// Totals sums up the findings in a project, without those that are suppressed.
type Totals struct {
	Counts   Counts   `json:"counts"`
	Affected int      `json:"affected" doc:"The number of images with a finding."`
	Coverage Coverage `json:"coverage"`
}

// Ranking has the worst images and the commonest vulnerabilities, without findings that are suppressed.
type Ranking struct {
	InUse           bool          `json:"in_use" doc:"Only the images that run or were pulled in the last 30 days count. If there are none, all do."`
	Images          []RankedImage `json:"images" doc:"Up to 10: those that run first, by their critical vulnerabilities, then by the high ones, and so on."`
	Vulnerabilities []Spread      `json:"vulnerabilities" doc:"Up to 10, by the number of images."`
	Coverage        Coverage      `json:"coverage"`
}

// RankedImage is an image with the numbers of its vulnerabilities.
type RankedImage struct {
	packages.Image
	Counts Counts `json:"counts"`
}

// Spread says how many images have a vulnerability.
type Spread struct {
	ID       string   `json:"id"`
	Severity Severity `json:"severity" enum:"critical,high,medium,low,unknown" doc:"The highest that it has in any of them."`
	Fixable  bool     `json:"fixable" doc:"It has a fix in at least one of them."`
	Images   int      `json:"images"`
}

// Search is one page of the images that have a vulnerability, those that were pulled last first.
type Search struct {
	Items    []Affected `json:"items"`
	Next     string     `json:"next,omitempty" doc:"What to give as after to get the next page. Absent on the last page."`
	Total    int        `json:"total" doc:"The number of images on all pages, or so far if the coverage is incomplete."`
	Coverage Coverage   `json:"coverage"`
}

// Affected is an image that has a vulnerability.
type Affected struct {
	packages.Image
	Findings []Finding `json:"findings" doc:"One for each package, also if a statement suppresses it."`
}

// Status describes the active feed and its schedule.
type Status struct {
	Feed     *Feed     `json:"feed,omitempty" doc:"Absent if no feed is loaded."`
	Image    string    `json:"image,omitempty" doc:"The feed's name in this cluster."`
	Source   string    `json:"source,omitempty" doc:"Where it was loaded from."`
	Loaded   time.Time `json:"loaded,omitzero"`
	LoadedBy string    `json:"loaded_by,omitempty"`

	Records   uint64  `json:"records"`
	Malformed uint64  `json:"malformed,omitempty" doc:"The number of records that were skipped because they could not be read."`
	Tables    []Table `json:"tables"`

	Ecosystems []Ecosystem `json:"ecosystems,omitempty"`
	Dropped    []Dropped   `json:"dropped,omitempty" doc:"The records of the source that the feed lacks."`

	Announcing bool      `json:"announcing,omitempty" doc:"The leader is still looking for new findings in images that are in use."`
	Schedule   *Schedule `json:"schedule,omitempty" doc:"Absent unless the setting advisories.source is set."`
	Problems   []string  `json:"problems"`
}

// Ecosystem says how recent the advisories of one are, over all its releases.
type Ecosystem struct {
	Name  string    `json:"name" example:"Debian"`
	Date  time.Time `json:"date,omitzero" doc:"The time of its newest record. Absent if it has never been loaded."`
	Old   bool      `json:"old,omitempty" doc:"It is older than the setting advisories.max-age and its usual pace allow."`
	Fault string    `json:"fault,omitempty" doc:"Why the load of this feed has left it as it was."`
}

// Dropped counts the records that a feed lacks for one reason.
type Dropped struct {
	Reason   string   `json:"reason"`
	Records  int      `json:"records"`
	Examples []string `json:"examples" doc:"The ids or file names of the first of them."`
}

// Table has the advisories of one ecosystem and release.
type Table struct {
	Name        string    `json:"name" example:"Debian:12"`
	Date        time.Time `json:"date" doc:"The time of its newest record."`
	Records     uint64    `json:"records"`
	Bytes       uint64    `json:"bytes"`
	Attribution string    `json:"attribution"`
}

// Schedule says how the feed is refreshed.
type Schedule struct {
	Source   string    `json:"source"`
	Every    string    `json:"every" example:"12h"`
	Last     time.Time `json:"last,omitzero" doc:"When the last refresh ended."`
	Next     time.Time `json:"next,omitzero" doc:"When the next one is due. Absent before the first one."`
	Error    string    `json:"error,omitempty" doc:"Why the last one has failed."`
	Failures uint32    `json:"failures,omitempty" doc:"How many have failed in a row."`
}

// Load says which feed to activate.
type Load struct {
	Source     string   `json:"source,omitempty" doc:"The URL of OSV's export or of one of its archives, or a feed that is an image in this cluster. By default the setting advisories.source."`
	Ecosystems []string `json:"ecosystems,omitempty" doc:"What to fetch from a URL. By default the setting advisories.ecosystems, or else all."`
	Force      bool     `json:"force,omitempty" doc:"Fetch all archives, and also take ecosystems that are older, much smaller or gone."`
}
