package web

import (
	"cmp"
	"net/http"
	"strconv"
	"strings"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/edges"
	"github.com/atollregistry/atoll/gateway/reference"
)

const daySeconds = 24 * 60 * 60

func (p *Pages) addEdges() {
	p.mux.HandleFunc("GET "+Prefix+"edges", func(w http.ResponseWriter, r *http.Request) { p.showEdges(w, r, r.URL.Query().Get("group"), "", nil) })
	p.mux.HandleFunc("POST "+Prefix+"edges", p.changeEdges)
}

// edgesView has all groups, or one of them with what it keeps warm. Both come with a page of their edges.
type edgesView struct {
	Groups api.List[edges.EdgeGroup]
	Group  edges.EdgeGroup
	Warm   edges.WarmSet
	Edges  edges.EdgeList
	// Made is a token that was just made, and Registry the URL for edges.
	Made, Registry string
}

// Days writes seconds as the form takes them.
func (edgesView) Days(seconds int64) string {
	return strconv.FormatFloat(float64(seconds)/daySeconds, 'g', 4, 64)
}

func (p *Pages) showEdges(w http.ResponseWriter, r *http.Request, group, made string, fault error) {
	page, title := edgesView{Made: made, Registry: api.ClientOf(r.Context()).Registry()}, "Edges"
	get := func(path string, into any) error { return p.ask(r, http.MethodGet, path, nil, into) }
	err := get(query("/edges", "group", group, "after", r.URL.Query().Get("after")), &page.Edges)
	if path := "/edge-groups/" + pathPart(group); err == nil && group != "" {
		title, err = "Edges of "+group, cmp.Or(get(path, &page.Group), get(path+"/warm", &page.Warm))
	} else if err == nil {
		err = get("/edge-groups?limit=1000", &page.Groups) // A page has as many as a cluster can.
	}
	if err != nil {
		p.fail(w, r, err)
		return
	}
	p.showAfter(w, r, "edges", view{Title: title, Section: "cluster", Page: page}, fault)
}

func (p *Pages) changeEdges(w http.ResponseWriter, r *http.Request) {
	group, do := formText(r, "group"), r.PostFormValue("do")
	var made edges.EdgeToken
	switch err := p.sendEdgeForm(r, do, "/edge-groups/"+pathPart(group), &made); {
	case err != nil:
		p.showEdges(w, r, r.URL.Query().Get("group"), "", err)
	case do == "token":
		p.showEdges(w, r, group, made.Token, nil)
	case do == "remove-group":
		back(w, "edges", "edges-"+do)
	default:
		back(w, query("edges", "group", group), "edges-"+do)
	}
}

func (p *Pages) sendEdgeForm(r *http.Request, do, path string, made *edges.EdgeToken) error {
	text := func(field string) string { return formText(r, field) }
	number, err := strconv.ParseFloat(cmp.Or(text("number"), "0"), 64)
	if err != nil {
		return errForm
	}
	seconds := int64(number * daySeconds)
	switch do {
	case "token":
		return p.ask(r, http.MethodPost, path+"/tokens", edges.NewEdgeToken{Seconds: seconds}, made)
	case "revoke":
		return p.ask(r, http.MethodDelete, path+"/tokens/"+pathPart(text("id")), nil, nil)
	case "save":
		return p.ask(r, http.MethodPatch, path, edges.EdgeGroupSettings{Open: new(formWords(r, "open")), OfflineSeconds: &seconds, Warmers: new(formWords(r, "warmers"))}, nil)
	case "remove-group":
		return p.ask(r, http.MethodDelete, path, nil, nil)
	case "remove":
		return p.ask(r, http.MethodDelete, query(path+"/edges/"+pathPart(text("name")), "revoke_tokens", text("revoke")), nil, nil)
	case "warm": // No host is guessed, since the names of cached repositories begin with one.
		image, err := reference.ParseReference("https://registry/" + strings.TrimPrefix(text("image"), api.ClientOf(r.Context()).Host+"/"))
		if err != nil {
			return &api.Error{Status: http.StatusBadRequest, Code: "invalid", Message: err.Error()}
		}
		return p.ask(r, http.MethodPost, path+"/warm", edges.NewWarmImage{Repository: image.Repository, Reference: cmp.Or(image.Digest, image.Tag, "latest"), Seconds: seconds}, nil)
	case "stop":
		return p.ask(r, http.MethodDelete, query(path+"/warm", "repository", text("repository"), "reference", text("reference")), nil, nil)
	case "rule":
		return p.ask(r, http.MethodPut, path+"/rules", edges.WarmRule{Repositories: text("repositories"), Tags: text("tags"), Newest: uint32(number)}, nil)
	case "remove-rule":
		return p.ask(r, http.MethodDelete, query(path+"/rules", "repositories", text("repositories"), "tags", text("tags")), nil, nil)
	}
	return errForm
}
