package web

import (
	"errors"
	"io"
	"net/http"
	"strings"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/access"
	"github.com/atollregistry/atoll/gateway/api/configfile"
	"github.com/atollregistry/atoll/gateway/web/wording"
)

// pastedFile is the name that mistakes in a pasted text have. With the number that follows, it reads "line 3".
const pastedFile = "line"

type applyView struct {
	Text        string
	Prune, Sync bool
	Mistakes    []string
	// Result is the difference; nil before a preview.
	Result *configfile.ApplyResult
}

func (p *Pages) showApply(w http.ResponseWriter, r *http.Request) {
	unread := p.call(r, access.GetPolicy, api.None{}, nil) // The form is for those who may read this.
	p.showUnless(w, r, unread, "apply", view{Title: "Dump and apply", Section: "cluster", Page: applyView{}}, nil)
}

func (p *Pages) sendDump(w http.ResponseWriter, r *http.Request) {
	var dump configfile.ConfigDump
	if err := p.callLong(r, configfile.DumpConfiguration, api.None{}, &dump); err != nil {
		p.fail(w, r, err)
		return
	}
	w.Header().Set("Content-Type", "application/yaml")
	w.Header().Set("Content-Disposition", `attachment; filename="cluster.yaml"`)
	_, _ = io.WriteString(w, dump.Text) // A broken connection is the only way that this fails.
}

// applyText shows what a text would change, and makes these changes once they were seen.
func (p *Pages) applyText(w http.ResponseWriter, r *http.Request) {
	page := view{Title: "Dump and apply", Section: "cluster", Page: applyView{}}
	shown := applyView{Text: r.PostFormValue("text"), Prune: r.PostFormValue("prune") != "", Sync: r.PostFormValue("sync") != ""}
	request := configfile.ApplyRequest{Files: []configfile.ConfigSource{{Name: pastedFile, Text: shown.Text}}, Prune: shown.Prune, Plan: r.PostFormValue("plan")}
	request.DryRun = r.PostFormValue("do") != "apply" || request.Plan == ""
	request.Sync = shown.Sync
	request.StopImages = r.PostFormValue("stop-images") != ""
	request.RemoveMany = r.PostFormValue("remove-many") != ""
	result, fault := p.fetch(r, configfile.ApplyConfiguration, api.WithBody(request))
	shown.Result = result
	if refused, ok := errors.AsType[*api.Error](fault); ok && refused.Code == configfile.CodeMistakes {
		lines := strings.Split(refused.Message, "\n")
		for _, line := range lines[:len(lines)-1] { // The last says that nothing was changed.
			if rest, found := strings.CutPrefix(line, pastedFile+":"); found {
				line = "Line " + rest
			}
			shown.Mistakes = append(shown.Mistakes, line)
		}
		fault = &api.Error{Status: refused.Status, Message: "The text has mistakes, and nothing was changed."}
	}
	if shown.Result != nil {
		for i, warning := range shown.Result.Warnings {
			shown.Result.Warnings[i] = wording.Sentence(warning)
		}
		if shown.Result.Applied {
			page.Done = "The cluster matches the text."
		}
	}
	page.Page = shown
	p.showAfter(w, r, "apply", page, fault)
}
