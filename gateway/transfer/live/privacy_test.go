package live

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/atollregistry/atoll/gateway/oci/headers"
	"github.com/atollregistry/atoll/gateway/transfer"
)

func TestUpgradedRegistryIsAskedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		told := ""
		r, err := New("http://other.invalid", ClientFunc(func(request *http.Request) (*http.Response, error) {
			answer := httptest.NewRecorder()
			answer.Header().Set(headers.Private, told)
			_, _ = answer.WriteString(`{"tags":["1"]}`)
			response := answer.Result()
			response.Request = request
			return response, nil
		}))
		if err != nil {
			t.Fatal(err)
		}
		if _, err := r.IsPrivate(t.Context(), "pay/app"); !errors.Is(err, transfer.ErrUntold) {
			t.Fatalf("before its upgrade: %v", err)
		}
		told = "true"
		time.Sleep(untoldLife)
		if private, err := r.IsPrivate(t.Context(), "pay/app"); !private {
			t.Errorf("after its upgrade, the repository counts as open: %v", err)
		}
	})
}
