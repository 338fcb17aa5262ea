package web

import (
	"net/http"
	"time"
)

type garbage struct {
	Kind       string   `json:"kind"`
	Kept       bool     `json:"kept"`
	Due        int      `json:"due"`
	Later      int      `json:"later"`
	DueBytes   uint64   `json:"dueBytes"`
	LaterBytes uint64   `json:"laterBytes"`
	Names      []string `json:"names"`
}

// Examples are the first few names.
func (g garbage) Examples() []string { return g.Names[:min(len(g.Names), 5)] }

type collection struct {
	Garbage         []garbage `json:"garbage"`
	FreedBytes      uint64    `json:"freedBytes"`
	FreedLaterBytes uint64    `json:"freedLaterBytes"`
	// Counted is nil before the first count.
	Counted *time.Time `json:"counted"`
}

func (p *Pages) collectGarbage(w http.ResponseWriter, r *http.Request) error {
	path := "/collect"
	if r.PostFormValue("do") == "now" {
		path += "/now"
	}
	err := p.ask(r, http.MethodPost, path, nil, nil)
	return backUnless(w, err, "garbage", "collect")
}

func (p *Pages) showGarbage(w http.ResponseWriter, r *http.Request, fault error) {
	var found collection
	err := p.ask(r, http.MethodPost, "/collect?dry-run=true&quick=true", nil, &found)
	p.showUnless(w, r, err, "garbage", view{Title: "Garbage", Section: "cluster", Page: found}, fault)
}
