package web

import (
	"errors"
	"net/http"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/limit/bodies"
)

const (
	// maxFormBytes bounds what a form can send: the text of a policy is the largest.
	maxFormBytes = 1 << 20
	// formsBytes is the memory for all forms that are handled at once. It is apart from the API's, which a form waits for meanwhile.
	formsBytes = 32 << 20
	// costOfFormByte estimates the memory for splitting a field into words, sending it to the API, and showing it again.
	costOfFormByte = 32
)

var (
	errFormsBusy = &api.Error{Status: http.StatusServiceUnavailable, Message: "This node is at its fixed limit of memory for forms. Send the form again."}
	errFormSize  = &api.Error{Status: http.StatusRequestEntityTooLarge, Message: "This text is too large for a form. Use the command line."}
)

// serveForm handles a form once it has arrived and there is memory for it.
func (p *Pages) serveForm(w http.ResponseWriter, r *http.Request) error {
	release, err := p.forms.Read(r, maxFormBytes, formCost)
	if errors.Is(err, bodies.ErrTooLarge) {
		return errFormSize
	}
	if refused := api.ErrorOf(err); refused != nil {
		return refused
	}
	if err != nil {
		return err
	}
	defer release()
	if r.ParseForm() != nil {
		return errForm
	}
	p.mux.ServeHTTP(w, r)
	return nil
}

func formCost(form []byte) (int64, error) { return costOfFormByte * int64(len(form)), nil }
