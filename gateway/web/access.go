package web

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"path"
	"strconv"
	"strings"
	"time"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/gates"
	"github.com/atollregistry/atoll/gateway/api/permissions"
)

type policyView struct {
	Text     string `json:"text"`
	Revision uint64 `json:"revision"`
	// Diff and Warnings are what a text would change, if Checked. Sum is that text's.
	Checked  bool
	Sum      string
	Diff     string
	Warnings []string
	// StopsImages says that its gates stop images that are in use.
	StopsImages bool
}

type checkView struct {
	Subject, Image string
	Answer         *policyCheck
	// Pull and Push say whether those requests would work now. An auditor gets neither.
	Pull, Push *trial
	// User is the answer without a repository.
	User *struct {
		Subject   string                    `json:"subject"`
		Source    string                    `json:"source"`
		Entry     string                    `json:"entry"`
		LastLogin *time.Time                `json:"last_login"`
		Groups    []string                  `json:"groups"`
		Rules     []permissions.OwnRule     `json:"rules"`
		Projects  []permissions.ProjectRole `json:"projects"`
		Warnings  []string                  `json:"warnings"`
	}
}

// trial says whether a request would work.
type trial struct {
	Image   string   `json:"image"`
	Allowed bool     `json:"allowed"`
	Reason  string   `json:"reason"`
	Notes   []string `json:"notes"`
}

func (p *Pages) showPolicy(w http.ResponseWriter, r *http.Request) {
	var current policyView
	err := p.ask(r, http.MethodGet, "/policy", nil, &current)
	p.showUnless(w, r, err, "policy", view{Title: "Policy", Section: "access", Page: current}, nil)
}

func (p *Pages) showCheck(w http.ResponseWriter, r *http.Request) {
	shown := checkView{Subject: r.URL.Query().Get("subject"), Image: r.URL.Query().Get("image")}
	var fault error
	switch {
	case shown.Subject == "":
	case shown.Image == "" && (shown.Subject == "anonymous" || strings.HasPrefix(shown.Subject, "robot:") || strings.HasPrefix(shown.Subject, "group:")):
		fault = refusedForm("Name a repository: only users can be checked without one.")
	case shown.Image == "":
		fault = p.ask(r, http.MethodGet, query("/users/check", "user", shown.Subject), nil, &shown.User)
	default:
		check := func(subject string) error {
			return p.ask(r, http.MethodGet, query("/policy/check", "subject", subject, "repository", shown.Image), nil, &shown.Answer)
		}
		if fault = check(shown.Subject); fault != nil && !strings.Contains(shown.Subject, ":") { // No account has that name.
			fault = check("user:" + shown.Subject)
		}
		if strings.ContainsAny(path.Base(shown.Image), ":@") { // Without these answers, the page still has the permissions.
			_ = p.ask(r, http.MethodPost, "/why", map[string]any{"image": shown.Image, "account": shown.Subject}, &shown.Pull)
			_ = p.ask(r, http.MethodPost, "/why", map[string]any{"image": shown.Image, "account": shown.Subject, "push": true}, &shown.Push)
		}
	}
	p.showAfter(w, r, "check", view{Title: "Check access", Section: "access", Page: shown}, fault)
}

// changePolicy shows what a text would change, and puts it in force when that was seen.
func (p *Pages) changePolicy(w http.ResponseWriter, r *http.Request) {
	text := strings.ReplaceAll(r.PostFormValue("text"), "\r\n", "\n") // as forms send it
	shown := policyView{Text: text, Sum: fmt.Sprintf("%x", sha256.Sum256([]byte(text)))}
	// What was edited since its changes were shown is shown again first.
	apply := r.PostFormValue("do") == "set" && r.PostFormValue("sum") == shown.Sum
	var change struct {
		Diff        string   `json:"diff"`
		Warnings    []string `json:"warnings"`
		StopsImages bool     `json:"stops_images"`
	}
	question := map[string]any{"text": text, "dry_run": !apply, "stop_images": r.PostFormValue("stop-images") != ""}
	if revision, err := strconv.ParseUint(r.PostFormValue("revision"), 10, 64); err == nil {
		question["revision"], shown.Revision = revision, revision
	}
	err := p.ask(r, http.MethodPut, "/policy", question, &change)
	if err == nil && apply {
		back(w, "policy", "policy")
		return
	}
	if codeOf(err) == gates.CodeWouldStop { // The preview is shown again, with the box to tick.
		question["dry_run"] = true
		err = p.ask(r, http.MethodPut, "/policy", question, &change)
	}
	shown.Checked, shown.Diff, shown.Warnings, shown.StopsImages = err == nil, change.Diff, change.Warnings, change.StopsImages
	p.showAfter(w, r, "policy", view{Title: "Policy", Section: "access", Page: shown}, err)
}

// refusedForm is a refusal that the API gives with an answer.
func refusedForm(why string) error {
	return &api.Error{Status: http.StatusConflict, Message: why}
}
