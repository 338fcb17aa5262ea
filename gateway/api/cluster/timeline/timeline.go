// Package timeline declares the part of the API that tells what has happened to the cluster, and what its nodes have lately served.
package timeline

import (
	"fmt"
	"time"

	"github.com/atollregistry/atoll/gateway/api"
)

// MinutesKept is for how many minutes a node remembers its traffic.
const MinutesKept = 60

// The traffic of the whole cluster is on record for PeriodsKept periods.
const (
	Period      = 5 * time.Minute
	PeriodsKept = 288
)

// TimelineEntry is something that has happened once, or several times in short order.
type TimelineEntry struct {
	Kind        string     `json:"kind" doc:"Such as away, no-quorum or leader. docs/monitoring.md#timeline-entries lists all. Later releases may add words."`
	Node        string     `json:"node,omitempty"`
	Subject     string     `json:"subject,omitempty" doc:"The address, release or level."`
	Summary     string     `json:"summary" doc:"The same for people."`
	Reason      string     `json:"reason,omitempty" doc:"Absent if none is known."`
	Since       time.Time  `json:"since" doc:"When the latest occurrence began."`
	Until       *time.Time `json:"until,omitempty" doc:"When it ended. Absent while it lasts, and equal to since for what takes no time."`
	Approximate bool       `json:"approximate,omitempty" doc:"No running node has seen it begin, so it may have begun later."`
	Count       uint32     `json:"count" doc:"How often it has happened."`
	First       time.Time  `json:"first" doc:"When the first occurrence began."`
	TotalMS     int64      `json:"total_ms" doc:"How long all occurrences have lasted so far."`
}

// Lasted says how long the latest occurrence took; empty for what takes no time.
func (e TimelineEntry) Lasted() string {
	switch {
	case e.Until == nil:
		return "ongoing"
	case e.Until.Equal(e.Since):
		return ""
	case e.Approximate:
		return "up to " + inSeconds(e.Until.Sub(e.Since))
	}
	return inSeconds(e.Until.Sub(e.Since))
}

// Repeats says how often it has happened, with a time in the zone of First; empty for once.
func (e TimelineEntry) Repeats() string {
	if e.Count < 2 {
		return ""
	}
	text := fmt.Sprintf("the last of %d times since %s", e.Count, e.First.Format(time.DateTime))
	if e.TotalMS > 0 {
		text += ", " + inSeconds(time.Duration(e.TotalMS)*time.Millisecond) + " in all"
	}
	return text
}

func inSeconds(d time.Duration) string { return max(d.Round(time.Second), time.Second).String() }

// NodeTraffic is what a node has served in the last hour, or since its start.
type NodeTraffic struct {
	Node    string          `json:"node"`
	Error   string          `json:"error,omitempty" doc:"Why there are no minutes."`
	Minutes []TrafficMinute `json:"minutes,omitempty" doc:"Oldest first. The last one is not over yet."`
}

// TrafficMinute counts the requests that have ended in one minute.
type TrafficMinute struct {
	Start               time.Time `json:"start"`
	Requests            uint64    `json:"requests" doc:"Without those for the API and the web UI."`
	Errors              uint64    `json:"errors" doc:"Those of them with a status of 500 or more."`
	LatencyMicroseconds uint64    `json:"latency_us" doc:"95 % of the requests for manifests took at most so long; 0 if there were none."`
	SentBytes           uint64    `json:"sent_bytes" doc:"Of all bodies, also those of the API and the web UI."`
	ReceivedBytes       uint64    `json:"received_bytes"`
}

// The routes about the cluster's past.
var (
	ListTimeline = api.Op[api.Page, api.List[TimelineEntry]]{ID: "listTimeline", Method: "GET", Path: "/timeline", Needs: api.NeedsOperate,
		Summary: "What has happened to the cluster, newest first. It works without a quorum."}
	GetTraffic = api.Op[api.None, []NodeTraffic]{ID: "getTraffic", Method: "GET", Path: "/traffic", Needs: api.NeedsOperate,
		Summary: "Each node's requests, errors, latency and bytes in the last hour. It works without a quorum."}
	GetClusterTraffic = api.Op[api.None, []TrafficMinute]{ID: "getClusterTraffic", Method: "GET", Path: "/traffic/day", Needs: api.NeedsOperate,
		Summary: "The same for the whole cluster and the last day, by five minutes, oldest first. The latency is that of the slowest node and minute."}
)
