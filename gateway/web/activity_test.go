package web

import (
	"encoding/csv"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/events"
)

// TestActivityForSpreadsheets: whatever accounts are called and details say, a spreadsheet takes it for text.
func TestActivityForSpreadsheets(t *testing.T) {
	accounts := []string{"user:ann", "user:=1+1", "user:a,b\"c\nd", "user:\u202exslx", "robot:" + strings.Repeat("x", 100_000), ""}
	pages := New(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var list api.List[events.Activity]
		if r.URL.Query().Get("after") == "" {
			list.Next = "2"
		}
		for _, account := range accounts {
			list.Items = append(list.Items, events.Activity{
				Time: time.Unix(1, 0), Repository: "team/app", Targets: []events.Target{{Tag: "_1", NewDigest: "sha256:aa"}}, Account: account, Details: "+ user:ann as owner",
			})
		}
		if err := json.NewEncoder(w).Encode(list); err != nil {
			t.Error(err)
		}
	}))
	w := httptest.NewRecorder()
	pages.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/ui/history.csv?repository=team/app", nil))
	rows, err := csv.NewReader(w.Body).ReadAll()
	if err != nil || len(rows) != 1+2*len(accounts) {
		t.Fatalf("%d rows, %v", len(rows), err)
	}
	for i, row := range rows[1:] {
		if want := accounts[i%len(accounts)]; row[1] != want {
			t.Errorf("account %.100q, want %.100q", row[1], want)
		}
		if slices.ContainsFunc(row, func(cell string) bool { return cell != "" && strings.ContainsRune("=+-@\t\r", rune(cell[0])) }) {
			t.Errorf("a spreadsheet takes this for a formula: %.200q", row)
		}
	}
	if kind := w.Header().Get("Content-Disposition"); !strings.HasPrefix(kind, "attachment") {
		t.Errorf("a browser shows it, as %q", kind)
	}
}

func TestOldAddressesLeadToActivity(t *testing.T) {
	for address, want := range map[string]string{
		"history":                               "activity",
		"history?repository=team/app&tag=1":     "activity?repository=team%2Fapp&tag=1",
		"restore?repository=app&tag=1&deleted":  "activity?repository=app&tag=1",
		"log?project=team&account=robot:ci&x=1": "activity?person=robot%3Aci&project=team",
	} {
		w := httptest.NewRecorder()
		New(http.NotFoundHandler()).ServeHTTP(w, httptest.NewRequest(http.MethodGet, Prefix+address, nil))
		if got := w.Header().Get("Location"); w.Code != http.StatusSeeOther || got != want {
			t.Errorf("%s: %d to %s, want %s", address, w.Code, got, want)
		}
	}
}
