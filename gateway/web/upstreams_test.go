package web

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestTheFormLeavesTheDefaultUpstreamToTheAPI(t *testing.T) {
	for form, want := range map[string]string{"do=add": "<nil>", "do=add&default=on": "true", "do=add&default=off": "false", "do=save": "false"} {
		var sent map[string]any
		pages := New(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Method != http.MethodGet {
				_ = json.NewDecoder(r.Body).Decode(&sent)
			}
			fmt.Fprint(w, "{}")
		}))
		r := httptest.NewRequest(http.MethodPost, "/ui/upstreams", strings.NewReader(form+"&name=docker.io&url=https://hub.invalid"))
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		pages.ServeHTTP(httptest.NewRecorder(), r)
		if sent == nil || fmt.Sprint(sent["default"]) != want {
			t.Errorf("%s sends %v, want the default %s", form, sent, want)
		}
	}
}
