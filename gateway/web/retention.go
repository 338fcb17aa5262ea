package web

import (
	"net/http"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/gateway/api/retention"
)

type retentionView struct {
	Repository string
	retention.RetentionPlan
}

// More is how many entries of a repository's plan are not shown.
func (retentionView) More(plan retention.RepositoryPlan) int {
	return plan.Tags + plan.Images - len(plan.Entries)
}

// plansShown is how many repositories a page of the plan has.
const plansShown = 10

func (p *Pages) runRetention(w http.ResponseWriter, r *http.Request) error {
	in := retention.RunRetentionInput{
		Repository: r.URL.Query().Get("repository"), Forever: r.PostFormValue("forever") == "true",
	}
	err := p.call(r, retention.RunRetention, in, nil)
	return backUnless(w, err, "tasks", "retention")
}

func (p *Pages) changeSetting(w http.ResponseWriter, r *http.Request) error {
	return backUnless(w, p.setSetting(r, r.PostFormValue("do"), r.PostFormValue("value")), "settings", "setting")
}

// setSetting changes a setting of the cluster, or unsets it if the value is empty.
func (p *Pages) setSetting(r *http.Request, name, value string) error {
	if value == "" {
		return p.call(r, cluster.UnsetSetting, cluster.OfSetting{Name: name}, nil)
	}
	return p.call(r, cluster.SetSetting, cluster.SetSettingInput{Name: name, Value: value}, nil)
}

func (p *Pages) showRetention(w http.ResponseWriter, r *http.Request, fault error) {
	shown := retentionView{Repository: r.URL.Query().Get("repository")}
	in := retention.PlanRetentionInput{
		Repository: shown.Repository, Limit: plansShown, Entries: pageLength, After: r.URL.Query().Get("after"),
	}
	// A plan reads whole repositories, which may take longer than a page's patience.
	err := p.callLong(r, retention.PlanRetention, in, &shown.RetentionPlan)
	p.showUnless(w, r, err, "retention", view{Title: "Retention", Section: "storage", Page: shown}, fault)
}

func (p *Pages) showSettings(w http.ResponseWriter, r *http.Request, fault error) {
	var settings api.List[cluster.Setting]
	err := p.call(r, cluster.ListSettings, api.None{}, &settings)
	p.showUnless(w, r, err, "settings", view{Title: "Settings", Section: "cluster", Page: settings.Items}, fault)
}
