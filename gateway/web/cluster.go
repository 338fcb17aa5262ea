package web

import (
	"fmt"
	"net/http"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/gateway/api/cluster/backups"
	"github.com/atollregistry/atoll/gateway/api/cluster/freeze"
)

// repair is the state of repair, with what the page says of it.
type repair struct{ cluster.Repair }

// Left is how much there is to do.
func (r repair) Left() uint64 { return r.DegradedExtents + r.DownShards + r.DrainingShards }

type clusterView struct {
	Status   status
	Repair   repair
	Scrubs   []cluster.Scrub
	Zones    *zones
	Timeline timeline
	Traffic  []nodeTraffic
	Day      []trafficChart
	// Restore is the last one of a backup.
	Restore backups.RestoreState
}

func (p *Pages) controlCluster(w http.ResponseWriter, r *http.Request) error {
	name, what := r.PostFormValue("node"), r.PostFormValue("do")
	var err error
	switch what {
	case "drain", "undrain":
		err = p.call(r, cluster.DrainNode, cluster.DrainInput{Node: name, Cancel: what == "undrain"}, nil)
	case "remove":
		err = p.removeNode(r, name)
	case "maintain":
		in := cluster.BeginMaintenanceInput{Node: name, For: r.PostFormValue("for")}
		err = p.call(r, cluster.BeginMaintenance, in, nil)
	case "unmaintain":
		err = p.call(r, cluster.EndMaintenance, cluster.AboutNode{Node: name}, nil)
	case "scrub":
		err = p.call(r, cluster.StartScrub, api.None{}, nil)
	case "compact":
		err = p.call(r, cluster.Compact, api.None{}, nil)
	case "backup":
		err = p.call(r, backups.BackUpNow, api.None{}, nil)
	case "abandon":
		err = p.call(r, backups.AbandonRestore, api.None{}, nil)
	case "freeze":
		err = p.call(r, freeze.FreezeCluster, api.WithBody(freeze.NewFreeze{Reason: formText(r, "reason")}), nil)
	case "unfreeze":
		err = p.call(r, freeze.UnfreezeCluster, api.None{}, nil)
	default:
		return errForm
	}
	return backUnless(w, err, "cluster", what)
}

// removeNode refuses a removal after which the cluster survives less, unless the form confirms that.
func (p *Pages) removeNode(r *http.Request, name string) error {
	drain, err := p.fetch(r, cluster.GetDrain, cluster.AboutNode{Node: name})
	if err != nil {
		return err
	}
	if drain.Without != "" && formText(r, "survive-less") == "" {
		const form = "nothing was removed, since %s; or drain it, and tick the box in the dialog"
		return refusedForm(fmt.Sprintf(form, drain.Without))
	}
	removal, err := p.fetch(r, cluster.RemoveNode, cluster.RemoveNodeInput{Node: name})
	if err == nil && removal.Refusal != "" {
		return refusedForm(removal.Refusal)
	}
	return err
}

func (p *Pages) showCluster(w http.ResponseWriter, r *http.Request, fault error) {
	var shown clusterView
	err := p.readStatus(r, &shown.Status)
	if err == nil {
		err = p.call(r, cluster.GetRepair, api.None{}, &shown.Repair.Repair)
	}
	if err == nil {
		err = p.call(r, cluster.GetScrub, api.None{}, &shown.Scrubs)
	}
	if err == nil {
		err = p.call(r, backups.GetRestore, api.None{}, &shown.Restore)
	}
	if err != nil {
		p.fail(w, r, err)
		return
	}
	shown.Zones = zonesOf(shown.Status)
	shown.Timeline = p.timelineOf(r)
	shown.Traffic = p.trafficOf(r)
	shown.Day = p.dayOf(r)
	p.showAfter(w, r, "cluster", view{Title: "Cluster", Section: "cluster", Live: true, Page: shown}, fault)
}
