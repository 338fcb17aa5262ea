package web

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestUnreadableFormsChangeNothing(t *testing.T) {
	pages := New(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet {
			t.Errorf("the API got %s %s", r.Method, r.URL)
		}
	}))
	for form, want := range map[string]int{
		"do=" + strings.Repeat("a", maxFormBytes): http.StatusRequestEntityTooLarge,
		strings.Repeat("a&", 100_000):             http.StatusBadRequest,
		"do=%":                                    http.StatusBadRequest,
	} {
		r := httptest.NewRequest(http.MethodPost, "/ui/garbage", strings.NewReader(form))
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		w := httptest.NewRecorder()
		pages.ServeHTTP(w, r)
		if w.Code != want {
			t.Errorf("%.20s: status %d, want %d", form, w.Code, want)
		}
	}
}
