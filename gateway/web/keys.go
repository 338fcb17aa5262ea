package web

import (
	"net/http"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/keys"
)

func (p *Pages) showKeys(w http.ResponseWriter, r *http.Request) {
	var page api.List[keys.Key]
	err := call(p, r, keys.ListKeys, api.Page{After: r.URL.Query().Get("after")}, &page)
	p.showUnless(w, r, err, "keys", view{Title: "Keys", Section: "security", Page: page}, nil)
}
