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

func (p *Pages) addGarbage() {
	p.mux.HandleFunc("GET "+Prefix+"garbage", func(w http.ResponseWriter, r *http.Request) { p.showGarbage(w, r, nil) })
	p.mux.HandleFunc("POST "+Prefix+"garbage", func(w http.ResponseWriter, r *http.Request) {
		path := "/collect"
		if r.PostFormValue("do") == "now" {
			path += "/now"
		}
		if err := p.ask(r, http.MethodPost, path, nil, nil); err != nil {
			p.showGarbage(w, r, err)
			return
		}
		back(w, "garbage", "collect")
	})
}

func (p *Pages) showGarbage(w http.ResponseWriter, r *http.Request, fault error) {
	var found collection
	if err := p.ask(r, http.MethodPost, "/collect?dry-run=true&quick=true", nil, &found); err != nil {
		p.fail(w, r, err)
		return
	}
	p.showAfter(w, r, "garbage", view{Title: "Garbage", Section: "cluster", Page: found}, fault)
}
