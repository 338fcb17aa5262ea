// Package standbys declares the routes about standbys and their primary.
package standbys

import (
	"time"

	"github.com/atollregistry/atoll/gateway/api"
)

// The roles of a cluster.
const (
	RolePrimary = "primary"
	RoleStandby = "standby"
	RoleFenced  = "fenced"
)

// The states of a standby.
const (
	Copying   = "copying"
	Following = "following"
	Failing   = "failing"
	Stopped   = "stopped"
	Away      = "away"
)

// SiteStatus says which role a cluster has, and how far its standbys are behind.
type SiteStatus struct {
	Role            string         `json:"role" enum:"primary,standby,fenced" doc:"A fenced cluster was the primary, has learnt of a later one, and does not follow that yet."`
	Epoch           uint64         `json:"epoch" doc:"Each promotion raises it."`
	Primary         string         `json:"primary,omitempty" doc:"The URL of the primary, if this is another cluster."`
	Unfenced        string         `json:"unfenced,omitempty" doc:"After a forced promotion, the URL of the old primary, until that has learnt of it."`
	UnfencedCluster string         `json:"unfenced_cluster,omitempty" doc:"The id of that cluster."`
	BytesPerSecond  uint64         `json:"bytes_per_second,omitempty" doc:"The limit with which this cluster fetches blobs as a standby."`
	Standbys        []Standby      `json:"standbys" doc:"At a primary, all its standbys. At a standby, only itself."`
	Tokens          []StandbyToken `json:"tokens"`
	OnlyHere        []string       `json:"only_here,omitempty" doc:"The first images and changes of this site that its primary never got."`
	OnlyHereCount   uint64         `json:"only_here_count,omitempty"`
	AwaitsRescue    bool           `json:"awaits_rescue,omitempty" doc:"No rescue has dealt with some of them."`
	Uncompared      bool           `json:"uncompared,omitempty" doc:"It has not compared itself with the primary yet, so it may have more."`
	LeftBehind      []OtherSite    `json:"left_behind,omitempty" doc:"At a primary, the sites that have not followed it since its promotion."`
	Warnings        []string       `json:"warnings,omitempty" doc:"In the answer to a dry run or a forced promotion, what the operator must know."`
}

// OtherSite is a cluster that has been a standby or their primary.
type OtherSite struct {
	Name    string `json:"name" doc:"That of its token."`
	Cluster string `json:"cluster"`
	URL     string `json:"url"`
}

// Advice says what to do about a site that was left behind.
func (s OtherSite) Advice() string {
	return "the site " + s.URL + " (token " + s.Name + ") does not follow this primary, and gets no bans or revocations: " +
		"run 'atoll standby follow' there, or 'atoll standby remove " + s.Cluster + "' here if it is gone"
}

// Standby says how far one standby has come.
type Standby struct {
	Name           string     `json:"name" doc:"That of its token."`
	Cluster        string     `json:"cluster"`
	URL            string     `json:"url,omitempty"`
	State          string     `json:"state" enum:"copying,following,failing,stopped,away" doc:"It is copying until it has had everything once. One that is stopped needs an operator."`
	Problem        string     `json:"problem,omitempty"`
	CompleteIndex  uint64     `json:"complete_index" doc:"It has everything up to this index of the primary's log; 0 during the first copy."`
	LagSeconds     float64    `json:"lag_seconds" doc:"It has everything that is older; 0 during the first copy."`
	WaitingRecords uint64     `json:"waiting_records" doc:"Records that it knows of, and that wait for blobs."`
	WaitingBytes   uint64     `json:"waiting_bytes"`
	Comparing      bool       `json:"comparing"`
	Compared       *time.Time `json:"compared,omitempty" doc:"When the last comparison of all records ended."`
	Differences    uint64     `json:"differences" doc:"How many unexpected differences that comparison has mended."`
	AwaitsRescue   bool       `json:"awaits_rescue,omitempty" doc:"At a primary: the standby has images or changes that never got here."`
}

// StandbyToken lets a cluster follow this one.
type StandbyToken struct {
	Name    string    `json:"name"`
	Created time.Time `json:"created"`
	Token   string    `json:"token,omitempty" doc:"The secret. It is shown only once."`
}

// NewStandbyToken is a token to add.
type NewStandbyToken struct {
	Name string `json:"name,omitempty" maxLength:"64" pattern:"^[a-z0-9][a-z0-9-]*$" patternDescription:"a-z, 0-9 and hyphens" doc:"What the status calls its standby. By default it is random."`
}

// NamedStandby names a token and its standby.
type NamedStandby struct {
	Name string `path:"name" maxLength:"64"`
}

// PrimaryToFollow says how to follow a primary. A standby keeps what is left out.
type PrimaryToFollow struct {
	URL            string  `json:"url" maxLength:"1000" doc:"A name of the primary alone, not the one that moves between the sites."`
	Token          string  `json:"token,omitempty" maxLength:"200"`
	CA             string  `json:"ca,omitempty" maxLength:"65536" doc:"Certificates in PEM that the sites trust beside the system's."`
	OwnURL         string  `json:"own_url,omitempty" maxLength:"1000" doc:"Where the other site reaches this one after a switch. By default it is this node's URL."`
	BytesPerSecond *uint64 `json:"bytes_per_second,omitempty" doc:"The limit for fetching blobs; 0 for none."`
	Force          bool    `json:"force,omitempty" doc:"Follow although this cluster has images that the primary lacks. History keeps them until a rescue."`
	StoreUnsealed  bool    `json:"store_unsealed,omitempty" doc:"Store secrets in the clear that the primary seals."`
	DryRun         bool    `json:"dry_run,omitempty" doc:"Only list what the primary lacks."`
}

// Promotion says how to promote a standby.
type Promotion struct {
	Force  bool `json:"force,omitempty" doc:"Do without the primary, and without what has not arrived."`
	DryRun bool `json:"dry_run,omitempty" doc:"With force: only give the warnings."`
}

// StandbyMark is a moment at the primary.
type StandbyMark struct {
	LogIndex uint64 `json:"log_index" doc:"A standby whose complete_index has reached this has all that was acknowledged before the request."`
}

// The routes.
var (
	GetStatus = api.Op[api.None, SiteStatus]{ID: "getStandbyStatus", Method: "GET", Path: "/standby", Needs: api.NeedsOperate,
		Summary: "The cluster's role, and how far standbys are behind."}
	GetMark = api.Op[api.None, StandbyMark]{ID: "getStandbyMark", Method: "GET", Path: "/standby/mark", Needs: api.NeedsOperate,
		Summary: "The present moment at the primary, to wait for."}
	AddToken = api.Op[struct{ Body NewStandbyToken }, StandbyToken]{ID: "addStandbyToken", Method: "POST", Path: "/standby/tokens",
		Needs: api.NeedsOperate, Audit: "standby token", Summary: "Make a token that reads all images, password hashes and secrets."}
	Remove = api.Op[NamedStandby, SiteStatus]{ID: "removeStandby", Method: "DELETE", Path: "/standby/tokens/{name}",
		Needs: api.NeedsOperate, Audit: "standby remove", Summary: "Revoke a token and forget its standby, or forget one cluster by its id."}
	Follow = api.Op[struct{ Body PrimaryToFollow }, SiteStatus]{ID: "followPrimary", Method: "POST", Path: "/standby/follow",
		Needs: api.NeedsOperate, Audit: "standby follow", Summary: "Make this cluster a standby, or change how it follows."}
	WarnOfFollowing = api.Op[struct{ Body PrimaryToFollow }, api.List[string]]{ID: "warnOfFollowing", Method: "POST", Path: "/standby/follow/warnings",
		Needs: api.NeedsOperate, Audit: api.NoAudit, Summary: "What to know before this cluster follows a primary. It changes nothing."}
	Promote = api.Op[struct{ Body Promotion }, SiteStatus]{ID: "promoteStandby", Method: "POST", Path: "/standby/promote",
		Needs: api.NeedsOperate, Audit: "standby promote", Summary: "Make this standby the primary."}
)
