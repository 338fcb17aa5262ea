// Package vulnerabilities has what the API says about advisories and findings. The routes are in node/security/findings.
package vulnerabilities

import (
	"slices"
	"time"
)

// Severity says how bad a vulnerability is.
type Severity string

// The severities. Unknown is for a vulnerability that nobody has rated, which may be of any severity.
const (
	Critical Severity = "critical"
	High     Severity = "high"
	Medium   Severity = "medium"
	Low      Severity = "low"
	Unknown  Severity = "unknown"
)

// Rank orders severities: 0 for Unknown, up to 4 for Critical.
func (s Severity) Rank() int {
	return max(0, slices.Index([]Severity{Unknown, Low, Medium, High, Critical}, s))
}

// Finding is one vulnerability in one package of an image.
type Finding struct {
	ID        string    `json:"id" doc:"The CVE if there is one, and otherwise the advisory's id." example:"CVE-2022-1292"`
	Aliases   []string  `json:"aliases,omitempty" doc:"Its other ids, and those of the advisories that name it."`
	Severity  Severity  `json:"severity" enum:"critical,high,medium,low,unknown"`
	Summary   string    `json:"summary,omitempty"`
	Published time.Time `json:"published,omitzero" doc:"When the first of its advisories was published."`

	Package   string `json:"package"`
	Version   string `json:"version"`
	Source    string `json:"source,omitempty" doc:"The source package that the advisory names, if its name is another."`
	Ecosystem string `json:"ecosystem" example:"Debian:12"`
	Path      string `json:"path" doc:"The file that the package was found in."`
	Layer     string `json:"layer" doc:"The digest of the layer that brought this version."`
	InBase    bool   `json:"in_base,omitempty" doc:"That layer is one of the base image. Searches leave this out."`

	Fix     string `json:"fix,omitempty" doc:"The version that fixes it. Absent if there is none."`
	PaidFix string `json:"paid_fix,omitempty" doc:"The version that fixes it with a subscription, if no other does."`

	Statement *Statement `json:"statement,omitempty" doc:"The latest OpenVEX statement about it by a trusted signer."`
}

// Suppressed reports whether a trusted signer has said that the finding does not apply.
func (f Finding) Suppressed() bool {
	return f.Statement != nil && (f.Statement.Status == "not_affected" || f.Statement.Status == "fixed")
}

// Statement is what a signer says about a vulnerability in an image.
type Statement struct {
	Status        string    `json:"status" enum:"not_affected,fixed,affected,under_investigation"`
	Justification string    `json:"justification,omitempty"`
	Signer        string    `json:"signer"`
	Time          time.Time `json:"time"`
}

// Feed names the feed of advisories that an answer comes from.
type Feed struct {
	Digest string    `json:"digest"`
	Date   time.Time `json:"date" doc:"The time of its newest record."`
	Old    bool      `json:"old,omitempty" doc:"It is older than the setting advisories.max-age, or an ecosystem of the answer is outdated."`

	Outdated string `json:"outdated,omitempty" doc:"The outdated ecosystems, unless the whole feed is old." example:"Azure Linux, npm"`
}

// State says whether the findings of an image are known.
type State string

// The states.
const (
	// Complete says that all layers were examined and compared with the feed. That may still not cover every package.
	Complete State = "complete"
	// Waiting says that asking again later will help.
	Waiting State = "waiting"
	// Unavailable says that there is no feed, or that a layer can't be examined.
	Unavailable State = "unavailable"
)

// Gap is a group of an image's packages whose findings may be missing.
type Gap struct {
	Reason   string   `json:"reason"`
	Packages int      `json:"packages" doc:"0 if the image does not list them."`
	Examples []string `json:"examples" doc:"The names of the first of them."`
	System   bool     `json:"system,omitempty" doc:"The feed does not cover the image's operating system, or has failed to get this ecosystem."`
	Unread   bool     `json:"unread,omitempty" doc:"These are files of installed software that could not be read. Gates refuse the image."`
	Kind     string   `json:"kind,omitempty" doc:"What is counted, if not packages: program, jar, archive or layer."`
}

// TableDate says how recent the advisories of one ecosystem and release are.
type TableDate struct {
	Name string    `json:"name" example:"Debian:12"`
	Date time.Time `json:"date" doc:"The time of its newest record."`
}

// Report has the findings of one platform's image. Unless its state is Complete, findings may be missing.
type Report struct {
	Repository string `json:"repository"`
	Digest     string `json:"digest"`
	Platform   string `json:"platform,omitempty"`
	State      State  `json:"state" enum:"complete,waiting,unavailable"`
	Reason     string `json:"reason,omitempty" doc:"Why it is not complete, and what to do."`
	Feed       *Feed  `json:"feed,omitempty" doc:"Absent if no feed is loaded."`

	Tables []TableDate `json:"tables,omitempty" doc:"The parts of the feed that the image was compared with."`

	Findings   []Finding `json:"findings" doc:"The most severe first."`
	Suppressed []Finding `json:"suppressed" doc:"Findings that do not apply, according to a trusted signer."`

	Base    *Base    `json:"base,omitempty" doc:"Absent without findings, and for an image that seems to have no base."`
	Updates []Update `json:"updates,omitempty" doc:"Those that end the most vulnerabilities come first."`

	Compared   int      `json:"compared" doc:"The number of packages that were compared with the feed."`
	Owned      int      `json:"owned,omitempty" doc:"The number of packages that are left to the advisories of the system's package that has installed them."`
	NotCovered []Gap    `json:"not_covered" doc:"The packages whose findings may be missing."`
	Notes      []string `json:"notes,omitempty" doc:"OpenVEX documents and statements that do not count, and why."`
}
