package web

import "net/http"

type upgrade struct {
	Level   uint32   `json:"level"`
	Next    uint32   `json:"next"`
	Held    bool     `json:"held"`
	Waiting []string `json:"waiting"`
	Nodes   []struct {
		ID      string   `json:"id"`
		Release string   `json:"release"`
		Levels  []uint32 `json:"levels"`
		Away    bool     `json:"away"`
	} `json:"nodes"`
}

func (p *Pages) controlUpgrade(w http.ResponseWriter, r *http.Request) error {
	what := r.PostFormValue("do")
	path := map[string]string{"hold": "/upgrade/hold", "resume": "/upgrade/resume", "finish": "/upgrade/finish"}[what]
	if path == "" {
		return errForm
	}
	err := p.ask(r, http.MethodPost, path, nil, nil)
	return backUnless(w, err, "upgrade", what)
}

func (p *Pages) showUpgrade(w http.ResponseWriter, r *http.Request, fault error) {
	var shown upgrade
	err := p.ask(r, http.MethodGet, "/upgrade", nil, &shown)
	p.showUnless(w, r, err, "upgrade", view{Title: "Upgrade", Section: "cluster", Live: true, Page: shown}, fault)
}
