package web

import (
	"net/http"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/transfer/diagnosis"
)

// showDiagnosis has the API check another registry, and shows the steps with a link back. After an error it has shown nothing.
func (p *Pages) showDiagnosis(w http.ResponseWriter, r *http.Request, of string, check api.Request, back string) error {
	page := struct {
		diagnosis.Diagnosis
		Back string
	}{Back: back}
	err := ask(p.api, r, check, &page.Diagnosis)
	if err == nil {
		p.show(w, r, http.StatusOK, "diagnosis", view{Title: "Check of " + of, Section: "registries", Page: page})
	}
	return err
}
