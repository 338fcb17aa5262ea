package web

import (
	"net/http"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/cluster/keys"
)

func (p *Pages) showKeys(w http.ResponseWriter, r *http.Request) {
	var page struct {
		api.List[keys.Key]
		Seal keys.Sealing
	}
	err := p.call(r, keys.ListKeys, api.Page{After: r.URL.Query().Get("after")}, &page.List)
	if err == nil {
		err = p.call(r, keys.GetSealing, api.None{}, &page.Seal)
	}
	p.showUnless(w, r, err, "keys", view{Title: "Keys", Section: "security", Page: page}, nil)
}
