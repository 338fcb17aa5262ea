package web

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"path"
	"strconv"
	"strings"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/access"
	"github.com/atollregistry/atoll/gateway/api/gates"
)

type policyView struct {
	Text     string
	Revision uint64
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
	Answer         *access.PolicyCheck
	// Pull and Push say whether those requests would work now. An auditor gets neither.
	Pull, Push *access.WhyAnswer
	// User is the answer without a repository.
	User *access.UserCheck
}

func (p *Pages) showPolicy(w http.ResponseWriter, r *http.Request) {
	var current access.Policy
	err := p.call(r, access.GetPolicy, api.None{}, &current)
	shown := policyView{Text: current.Text, Revision: current.Revision}
	p.showUnless(w, r, err, "policy", view{Title: "Policy", Section: "access", Page: shown}, nil)
}

func (p *Pages) showCheck(w http.ResponseWriter, r *http.Request) {
	shown := checkView{Subject: r.URL.Query().Get("subject"), Image: r.URL.Query().Get("image")}
	var fault error
	switch {
	case shown.Subject == "":
	case shown.Image == "" && (shown.Subject == "anonymous" || strings.HasPrefix(shown.Subject, "robot:") || strings.HasPrefix(shown.Subject, "group:")):
		fault = refusedForm("Name a repository: only users can be checked without one.")
	case shown.Image == "":
		shown.User, fault = p.fetch(r, access.CheckUser, access.CheckUserInput{User: shown.Subject})
	default:
		check := func(subject string) (err error) {
			in := access.CheckPolicyInput{Subject: subject, Repository: shown.Image}
			shown.Answer, err = p.fetch(r, access.CheckPolicy, in)
			return err
		}
		if fault = check(shown.Subject); fault != nil && !strings.Contains(shown.Subject, ":") { // No account has that name.
			fault = check("user:" + shown.Subject)
		}
		if strings.ContainsAny(path.Base(shown.Image), ":@") { // Without these answers, the page still has the permissions.
			question := access.WhyQuestion{Image: shown.Image, Account: shown.Subject}
			shown.Pull, _ = p.fetch(r, access.Why, api.WithBody(question))
			question.Push = true
			shown.Push, _ = p.fetch(r, access.Why, api.WithBody(question))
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
	var change access.PolicyChange
	question := access.NewPolicy{Text: text, DryRun: !apply, StopImages: r.PostFormValue("stop-images") != ""}
	if revision, err := strconv.ParseUint(r.PostFormValue("revision"), 10, 64); err == nil {
		question.Revision = &revision
		shown.Revision = revision
	}
	err := p.call(r, access.SetPolicy, api.WithBody(question), &change)
	if err == nil && apply {
		back(w, "policy", "policy")
		return
	}
	if codeOf(err) == gates.CodeWouldStop { // The preview is shown again, with the box to tick.
		question.DryRun = true
		err = p.call(r, access.SetPolicy, api.WithBody(question), &change)
	}
	shown.Checked, shown.Diff, shown.Warnings, shown.StopsImages = err == nil, change.Diff, change.Warnings, change.StopsImages
	p.showAfter(w, r, "policy", view{Title: "Policy", Section: "access", Page: shown}, err)
}

// refusedForm is a refusal that the API gives with an answer.
func refusedForm(why string) error {
	return &api.Error{Status: http.StatusConflict, Message: why}
}
