package web

import (
	"net/http"
	"time"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/freeze"
)

type scrub struct {
	Node        string  `json:"node"`
	Error       string  `json:"error"`
	Running     bool    `json:"running"`
	DonePercent float64 `json:"done_percent"`
	Last        *struct {
		Ended   *time.Time `json:"ended"`
		Damaged uint64     `json:"damaged"`
		Missing uint64     `json:"missing"`
	} `json:"last"`
}

type repair struct {
	DegradedExtents uint64            `json:"degraded_extents"`
	DownShards      uint64            `json:"down_shards"`
	DrainingShards  uint64            `json:"draining_shards"`
	AwayShards      uint64            `json:"unreachable_shards"`
	Blocked         string            `json:"blocked"`
	Running         map[string]uint32 `json:"running"`
	Done            uint64            `json:"done"`
	DoneBytes       uint64            `json:"done_bytes"`
	Failed          uint64            `json:"failed"`
	Waiting         map[string]uint32 `json:"waiting"`
	MissingBytes    uint64            `json:"missing_bytes"`
	OutdatedExtents uint64            `json:"outdated_extents"`
	LastError       string            `json:"last_error"`
	Settings        struct {
		BytesPerSecond uint64 `json:"bytes_per_second"`
		AutoRate       bool   `json:"auto_rate"`
	} `json:"settings"`
}

// Left is how much there is to do.
func (r repair) Left() uint64 { return r.DegradedExtents + r.DownShards + r.DrainingShards }

type clusterView struct {
	Status   status
	Repair   repair
	Scrubs   []scrub
	Zones    *zones
	Timeline timeline
	Traffic  []nodeTraffic
	Day      []trafficChart
	// Restore is the last one of a backup.
	Restore struct {
		Unfinished bool `json:"unfinished"`
	}
}

func (p *Pages) controlCluster(w http.ResponseWriter, r *http.Request) error {
	name, what := r.PostFormValue("node"), r.PostFormValue("do")
	path := map[string]string{
		"drain": query("/drain", "node", name), "undrain": query("/drain", "node", name, "cancel", "true"),
		"remove": query("/remove", "node", name), "scrub": "/scrub", "compact": "/compact", "abandon": "/restore/abandon", "backup": "/backups",
	}[what]
	method := http.MethodPost
	switch what {
	case "freeze":
		return backUnless(w, p.call(r, freeze.FreezeCluster, api.WithBody(freeze.NewFreeze{Reason: formText(r, "reason")}), nil), "cluster", what)
	case "remove":
		if err := p.confirmRemoval(r, name); err != nil {
			return err
		}
	case "unfreeze":
		method, path = http.MethodDelete, "/freeze"
	case "maintain":
		method, path = http.MethodPut, query("/maintenance", "node", name, "for", r.PostFormValue("for"))
	case "unmaintain":
		method, path = http.MethodDelete, query("/maintenance", "node", name)
	}
	if path == "" {
		return errForm
	}
	var removal struct {
		Refusal string `json:"refusal"`
	}
	into := any(&removal)
	if what != "remove" {
		into = nil
	}
	err := p.ask(r, method, path, nil, into)
	if err == nil && removal.Refusal != "" {
		err = refusedForm(removal.Refusal)
	}
	return backUnless(w, err, "cluster", what)
}

// confirmRemoval refuses a removal after which the cluster survives less, unless the form confirms that.
func (p *Pages) confirmRemoval(r *http.Request, name string) error {
	var drain struct {
		Without string `json:"without"`
	}
	err := p.ask(r, http.MethodGet, query("/drain", "node", name), nil, &drain)
	if err != nil || drain.Without == "" || formText(r, "survive-less") != "" {
		return err
	}
	return refusedForm("nothing was removed, since " + drain.Without + "; or drain it, and tick the box in the dialog")
}

func (p *Pages) showCluster(w http.ResponseWriter, r *http.Request, fault error) {
	var shown clusterView
	for path, into := range map[string]any{"/status?quick=true": &shown.Status, "/repair": &shown.Repair, "/scrub": &shown.Scrubs, "/restore": &shown.Restore} {
		if err := p.ask(r, http.MethodGet, path, nil, into); err != nil {
			p.fail(w, r, err)
			return
		}
	}
	shown.Zones = zonesOf(shown.Status)
	shown.Timeline = p.timelineOf(r)
	shown.Traffic = p.trafficOf(r)
	shown.Day = p.dayOf(r)
	p.showAfter(w, r, "cluster", view{Title: "Cluster", Section: "cluster", Live: true, Page: shown}, fault)
}
