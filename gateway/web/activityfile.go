package web

import (
	"encoding/csv"
	"net/http"
	"path"
	"strings"
	"time"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/events"
)

const (
	// rowsAtOnce is how many entries a download asks for at a time, and pagesInFile how often it does. Who wants more asks the API.
	rowsAtOnce  = 1000
	pagesInFile = 20
)

var activityColumns = []string{"time", "account", "action", "repository", "tag", "old digest", "new digest", "kind", "subject", "details"}

// sendActivity sends the activity for a spreadsheet, with a row for each tag and image.
func (p *Pages) sendActivity(w http.ResponseWriter, r *http.Request) {
	filter, after, rows := activityFilterOf(r.URL.Query()), "", [][]string{activityColumns}
	for range pagesInFile {
		var list api.List[events.Activity]
		if err := p.call(r, events.ListActivity, filter.question(rowsAtOnce, after), &list); err != nil {
			p.fail(w, r, err)
			return
		}
		for _, a := range list.Items {
			rows = append(rows, activityRows(a)...)
		}
		if after = list.Next; after == "" {
			break
		}
	}
	if after != "" {
		rows = append(rows, append(make([]string, len(activityColumns)-1), "Older activity is left out: narrow the filters, or ask the API."))
	}
	w.Header().Set("Content-Type", "text/csv; charset=utf-8")
	w.Header().Set("Content-Disposition", `attachment; filename="`+path.Base(r.URL.Path)+`"`)
	_ = csv.NewWriter(w).WriteAll(rows) // a client that is gone needs nothing more
}

func activityRows(a events.Activity) (rows [][]string) {
	targets := a.Targets
	if len(targets) == 0 {
		targets = []events.Target{{Action: a.Action}}
	}
	for _, t := range targets {
		row := []string{a.Time.UTC().Format(time.RFC3339), a.Account, t.Action, a.Repository, t.Tag, t.OldDigest, t.NewDigest, a.Kind, a.Subject, a.Details}
		for i, cell := range row {
			if strings.IndexAny(cell, "=+-@\t\r") == 0 { // A spreadsheet would run it as a formula.
				row[i] = "'" + cell
			}
		}
		rows = append(rows, row)
	}
	return rows
}
