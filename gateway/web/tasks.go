package web

import (
	"net/http"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/tasks"
)

type tasksView struct {
	Tasks []tasks.Task
	// Of is the task whose Found is shown; empty for none. More says that there is more.
	Of    string
	Found []tasks.VerifyFault
	More  bool
}

func (p *Pages) controlTasks(w http.ResponseWriter, r *http.Request) error {
	if id := r.PostFormValue("end"); id != "" {
		return backUnless(w, p.call(r, tasks.EndTask, tasks.OfTask{ID: id}, nil), "tasks", "task")
	}
	if r.PostFormValue("do") == "refill" {
		return backUnless(w, p.call(r, tasks.Refill, tasks.RefillInput{}, nil), "tasks", "refill")
	}
	return backUnless(w, p.call(r, tasks.Verify, tasks.VerifyInput{}, nil), "tasks", "verify")
}

func (p *Pages) showTasks(w http.ResponseWriter, r *http.Request, fault error) {
	var list api.List[tasks.Task]
	var faults api.List[tasks.VerifyFault]
	of := r.URL.Query().Get("of")
	err := p.call(r, tasks.ListTasks, api.Page{}, &list)
	if err == nil && of != "" {
		err = p.call(r, tasks.ListTaskFaults, tasks.ListTaskFaultsInput{ID: of}, &faults)
	}
	shown := tasksView{Tasks: list.Items, Of: of, Found: faults.Items, More: faults.Next != ""}
	p.showUnless(w, r, err, "tasks", view{Title: "Tasks", Section: "cluster", Live: true, Page: shown}, fault)
}
