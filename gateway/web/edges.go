package web

import (
	"cmp"
	"net/http"
	"strconv"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/edges"
)

const daySeconds = 24 * 60 * 60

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

func (p *Pages) showEdges(w http.ResponseWriter, r *http.Request, fault error) {
	p.showEdgesWith(w, r, r.URL.Query().Get("group"), "", fault)
}

func (p *Pages) showEdgesWith(w http.ResponseWriter, r *http.Request, group, made string, fault error) {
	page, title := edgesView{Made: made, Registry: api.ClientOf(r.Context()).Registry()}, "Edges"
	err := p.call(r, edges.ListEdges, edges.ListEdgesInput{Group: group, After: r.URL.Query().Get("after")}, &page.Edges)
	if named := (edges.NamedGroup{Group: group}); err == nil && group != "" {
		title = "Edges of " + group
		if err = p.call(r, edges.GetEdgeGroup, named, &page.Group); err == nil {
			err = p.call(r, edges.ListWarm, named, &page.Warm)
		}
	} else if err == nil {
		err = p.call(r, edges.ListEdgeGroups, api.Page{Limit: 1000}, &page.Groups) // A page has as many as a cluster can.
	}
	p.showUnless(w, r, err, "edges", view{Title: title, Section: "cluster", Page: page}, fault)
}

func (p *Pages) changeEdges(w http.ResponseWriter, r *http.Request) error {
	group, do := formText(r, "group"), r.PostFormValue("do")
	var made edges.EdgeToken
	switch err := p.sendEdgeForm(r, do, group, &made); {
	case err != nil:
		return err
	case do == "token":
		p.showEdgesWith(w, r, group, made.Token, nil)
	case do == "remove-group":
		back(w, "edges", "edges-"+do)
	default:
		back(w, query("edges", "group", group), "edges-"+do)
	}
	return nil
}

func (p *Pages) sendEdgeForm(r *http.Request, do, group string, made *edges.EdgeToken) error {
	text := func(field string) string { return formText(r, field) }
	number, err := strconv.ParseFloat(cmp.Or(text("number"), "0"), 64)
	if err != nil {
		return errForm
	}
	seconds := int64(number * daySeconds)
	switch do {
	case "token":
		return p.call(r, edges.CreateEdgeToken, edges.CreateEdgeTokenInput{Group: group, Body: edges.NewEdgeToken{Seconds: seconds}}, made)
	case "revoke":
		id, _ := strconv.ParseUint(text("id"), 10, 64) // The API refuses 0.
		return p.call(r, edges.RevokeEdgeToken, edges.RevokeEdgeTokenInput{Group: group, ID: id}, nil)
	case "save":
		in := edges.SetEdgeGroupInput{
			Group: group,
			Body:  edges.EdgeGroupSettings{Open: new(formWords(r, "open")), OfflineSeconds: &seconds, Warmers: new(edges.SplitWarmers(formText(r, "warmers")))},
		}
		return p.call(r, edges.SetEdgeGroup, in, nil)
	case "rotate":
		return p.call(r, edges.RotateEdgeGroup, edges.RotateEdgeGroupInput{Group: group, Revoke: text("revoke") == "true"}, nil)
	case "remove-group":
		return p.call(r, edges.RemoveEdgeGroup, edges.NamedGroup{Group: group}, nil)
	case "remove":
		in := edges.RemoveEdgeInput{Group: group, Name: text("name"), RevokeTokens: text("revoke") == "true"}
		return p.call(r, edges.RemoveEdge, in, nil)
	case "warm":
		image, err := p.formImage(r, "image")
		if err != nil {
			return err
		}
		in := edges.WarmInput{
			Group: group,
			Body:  edges.NewWarmImage{Repository: image.Repository, Reference: cmp.Or(image.Digest, image.Tag, "latest"), Seconds: seconds},
		}
		return p.call(r, edges.Warm, in, nil)
	case "stop":
		in := edges.ImageQuery{Group: group, Repository: text("repository"), Reference: text("reference")}
		return p.call(r, edges.StopWarming, in, nil)
	case "rule":
		in := edges.SetWarmRuleInput{
			Group: group, Body: edges.WarmRule{Repositories: text("repositories"), Tags: text("tags"), Newest: uint32(number)},
		}
		return p.call(r, edges.SetWarmRule, in, nil)
	case "remove-rule":
		in := edges.RemoveWarmRuleInput{Group: group, Repositories: text("repositories"), Tags: text("tags")}
		return p.call(r, edges.RemoveWarmRule, in, nil)
	}
	return errForm
}
