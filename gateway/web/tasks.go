package web

import (
	"net/http"
	"time"

	"github.com/atollregistry/atoll/gateway/api"
)

type task struct {
	ID        string     `json:"id"`
	Kind      string     `json:"kind"`
	Node      string     `json:"node"`
	By        string     `json:"by"`
	State     string     `json:"state"`
	Error     string     `json:"error"`
	Started   time.Time  `json:"started"`
	Ended     *time.Time `json:"ended"`
	Tags      uint64     `json:"tags"`
	Blobs     uint64     `json:"blobs"`
	Manifests uint64     `json:"manifests"`
	Bytes     uint64     `json:"bytes"`
	Faults    uint64     `json:"faults"`
}

type taskFault struct {
	Kind         string   `json:"kind"`
	Digest       string   `json:"digest"`
	Repositories []string `json:"repositories"`
	Error        string   `json:"error"`
	Images       []string `json:"images"`
	Tried        []string `json:"tried"`
}

type tasksView struct {
	Tasks []task
	// Of is the task whose Found is shown; empty for none. More says that there is more.
	Of    string
	Found []taskFault
	More  bool
}

func (p *Pages) controlTasks(w http.ResponseWriter, r *http.Request) error {
	if id := r.PostFormValue("end"); id != "" {
		return backUnless(w, p.ask(r, http.MethodDelete, "/tasks/"+pathPart(id), nil, nil), "tasks", "task")
	}
	if r.PostFormValue("do") == "refill" {
		return backUnless(w, p.ask(r, http.MethodPost, "/tasks/refill", nil, nil), "tasks", "refill")
	}
	return backUnless(w, p.ask(r, http.MethodPost, "/tasks/verify", nil, nil), "tasks", "verify")
}

func (p *Pages) showTasks(w http.ResponseWriter, r *http.Request, fault error) {
	var list api.List[task]
	var faults api.List[taskFault]
	of := r.URL.Query().Get("of")
	err := p.ask(r, http.MethodGet, "/tasks", nil, &list)
	if err == nil && of != "" {
		err = p.ask(r, http.MethodGet, "/tasks/"+pathPart(of)+"/faults", nil, &faults)
	}
	shown := tasksView{Tasks: list.Items, Of: of, Found: faults.Items, More: faults.Next != ""}
	p.showUnless(w, r, err, "tasks", view{Title: "Tasks", Section: "cluster", Live: true, Page: shown}, fault)
}
