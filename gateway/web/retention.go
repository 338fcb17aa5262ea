package web

import (
	"net/http"
	"strconv"
	"time"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/projects"
)

type repositoryPlan struct {
	Repository string             `json:"repository"`
	Tags       int                `json:"tags"`
	Images     int                `json:"images"`
	Bytes      uint64             `json:"bytes"`
	Doubtful   int                `json:"doubtful"`
	InUse      int                `json:"in_use"`
	Immutable  projects.TagSample `json:"immutable"`
	Kept       *struct {
		Digest string `json:"digest"`
	} `json:"kept"`
	Entries []struct {
		Tag          string    `json:"tag"`
		Digest       string    `json:"digest"`
		Reason       string    `json:"reason"`
		Rules        []int     `json:"rules"`
		ProjectRules []int     `json:"project_rules"`
		With         string    `json:"with"`
		Doubt        string    `json:"doubt"`
		Pulled       time.Time `json:"pulled"`
		ImageStays   bool      `json:"image_stays"`
		Due          time.Time `json:"due"`
	} `json:"entries"`
}

// More is how many entries are not shown.
func (p repositoryPlan) More() int { return p.Tags + p.Images - len(p.Entries) }

type retentionView struct {
	Repository string `json:"-"`
	Paused     bool   `json:"paused"`
	api.List[repositoryPlan]
}

type setting struct {
	Name    string `json:"name"`
	Value   string `json:"value"`
	Set     bool   `json:"set"`
	About   string `json:"about"`
	Warning string `json:"warning"`
}

// plansShown is how many repositories a page of the plan has.
const plansShown = "10"

func (p *Pages) runRetention(w http.ResponseWriter, r *http.Request) error {
	err := p.ask(r, http.MethodPost, query("/retention/run", "repository", r.URL.Query().Get("repository"), "forever", r.PostFormValue("forever")), nil, nil)
	return backUnless(w, err, "tasks", "retention")
}

func (p *Pages) changeSetting(w http.ResponseWriter, r *http.Request) error {
	return backUnless(w, p.setSetting(r, r.PostFormValue("do"), r.PostFormValue("value")), "settings", "setting")
}

// setSetting changes a setting of the cluster, or unsets it if the value is empty.
func (p *Pages) setSetting(r *http.Request, name, value string) error {
	if value == "" {
		return p.ask(r, http.MethodDelete, "/settings/"+pathPart(name), nil, nil)
	}
	return p.ask(r, http.MethodPut, query("/settings/"+pathPart(name), "value", value), nil, nil)
}

func (p *Pages) showRetention(w http.ResponseWriter, r *http.Request, fault error) {
	shown := retentionView{Repository: r.URL.Query().Get("repository")}
	// A plan reads whole repositories, which may take longer than a page's patience.
	err := ask(p.api, r, http.MethodGet, query("/retention/plan", "repository", shown.Repository, "limit", plansShown, "entries", strconv.Itoa(pageLength), "after", r.URL.Query().Get("after")), nil, nil, &shown)
	p.showUnless(w, r, err, "retention", view{Title: "Retention", Section: "storage", Page: shown}, fault)
}

func (p *Pages) showSettings(w http.ResponseWriter, r *http.Request, fault error) {
	var settings api.List[setting]
	err := p.ask(r, http.MethodGet, "/settings", nil, &settings)
	p.showUnless(w, r, err, "settings", view{Title: "Settings", Section: "cluster", Page: settings.Items}, fault)
}
