package main

import (
	"net/http"
	"net/url"
	"testing"
	"time"

	"github.com/atollregistry/atoll/gateway/api/trends"
)

// undo sends the form of the activity view.
func (s *site) undo(status int, form url.Values) string {
	s.t.Helper()
	return s.http(status, http.MethodPost, "/ui/activity?repository=team/app", form.Encode(), "Content-Type", "application/x-www-form-urlencoded")
}

func TestDaysAndActivity(t *testing.T) {
	s := startSite(t, 1)
	page := func(address string) string { return s.http(http.StatusOK, http.MethodGet, "/ui/"+address, "") }
	s.has("an empty cluster", page("usage"), "Nothing here", "!Room on the disks", "!<h2>Pulls")
	first, second := s.push("team/app", "latest"), s.push("team/app", "latest")

	s.atoll("repository usage --days", "DAY (UTC) SIZE CHANGE PULLS", "+201 KiB", "needs a week of growth")
	s.atoll("repository usage team/app --days", "+201 KiB", "!week")
	days := s.printed[trends.Days]("repository usage team --days")
	if len(days.Days) != 90 || days.Name != "team/**" || days.Days[0].Bytes != 0 || days.Days[89].Bytes < 2*layerBytes {
		t.Errorf("the days of a project: %+v", days)
	}
	s.refused("repository usage none --days", "nothing is stored in none")
	s.refused("repository usage team/app/** --days", "days are not recorded")
	s.refused("repository usage --days --depth 1", "leave out --depth")
	began, _ := time.Parse(time.DateOnly, days.Days[88].Date)
	s.has("usage", page("usage?name=team/**"), "What takes the space", "<title>"+began.Format("Mon, Jan 2")+": 0</title>", days.Days[88].Date)

	moved := "latest," + first + "," + second
	s.has("a tag that was moved", page("activity"), "pushed", "Undo", `value="`+moved+`"`, "!mounted", "!tag moved")
	third := s.push("team/app", "latest")
	step := func(step string) url.Values { return url.Values{"repository": {"team/app"}, "step": {step}} }
	s.has("an old page's form", s.undo(http.StatusConflict, step(moved)), "has changed meanwhile")
	s.has("a tag that has come again", s.undo(http.StatusConflict, step("latest,"+first+",")), "has changed meanwhile")
	s.undo(http.StatusBadRequest, step("latest"))
	s.has("a change that another has followed", page("activity"), "!"+`value="latest,`+first)
	s.has("the tag's own activity", page("activity?repository=team/app:latest"), `value="latest,`+first+","+third+`"`)
	s.has("the tag", s.http(http.StatusOK, http.MethodHead, "/v2/team/app/manifests/latest", ""), third)
}

func TestUndo(t *testing.T) {
	s := startSite(t, 1)
	first, second := s.push("team/app", "latest"), s.push("team/app", "latest")
	tagIs := func(digest string) {
		t.Helper()
		s.has("the tag", s.http(http.StatusOK, http.MethodHead, "/v2/team/app/manifests/latest", ""), digest)
	}
	s.undo(http.StatusOK, url.Values{"repository": {"team/app"}, "step": {"latest," + first + "," + second}})
	tagIs(first)
	s.http(http.StatusAccepted, http.MethodDelete, "/v2/team/app/manifests/"+first, "")
	s.undo(http.StatusOK, url.Values{"repository": {"team/app"}, "step": {"latest," + first + ","}})
	tagIs(first)
	s.http(http.StatusOK, http.MethodDelete, "/api/v1/repository?repository=team/app", "")
	s.has("a deleted repository", s.http(http.StatusOK, http.MethodGet, "/ui/activity", ""), "deleted the repository", `value="repository"`)
	s.undo(http.StatusOK, url.Values{"repository": {"team/app"}, "do": {"repository"}})
	tagIs(first)
}
