package mirror

import (
	"net/http"
	"testing"

	"github.com/atollregistry/atoll/gateway/gatewaytest/registrytest"
	"github.com/atollregistry/atoll/gateway/transfer"
	"github.com/atollregistry/atoll/gateway/transfer/live"
)

func TestOvertakenTagDoesNotCountAsMoved(t *testing.T) {
	start := func() (*registrytest.Registry, *live.Registry) {
		r := registrytest.New(t, registrytest.Options{})
		end, err := live.New(r.URL, http.DefaultClient)
		if err != nil {
			t.Fatal(err)
		}
		return r, end
	}
	from, source := start()
	to, target := start()
	to.Image("app", "latest", []byte("first"))
	to.Image("app", "", []byte("second"))
	to.On("PUT", registrytest.Status(http.StatusCreated))
	from.Image("app", "latest", []byte("second"))
	to.Inject(t, "HEAD .*/latest", registrytest.Before(func() { from.Image("app", "latest", []byte("third")) }))

	report, err := transfer.Copy(t.Context(), source, patientTarget{target, source, map[string]string{"app": "app"}}, []transfer.Selection{{From: "app", To: "app"}}, transfer.Options{})
	if puts := to.Count("PUT .*/latest"); err != nil || puts > 0 || report.Tags > 0 || len(listed(report)) > 0 {
		t.Errorf("the tag was set %d times: %+v, %v", puts, report, err)
	}
}
