package connection

import (
	"io"
	"net/http"
	"net/netip"
	"testing"
	"time"

	"github.com/atollregistry/atoll/consensus/util/waittest"
)

func TestVacateWaitsForRequestsToItsAddress(t *testing.T) {
	_, farewell, url := startFarewell(t, false)
	vacate := func(address string) {
		farewell.Vacate(t.Context(), netip.MustParseAddr(address), func(bool) bool { return true })
	}
	body, upload := io.Pipe()
	answered := make(chan error, 1)
	go func() {
		client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
		response, err := client.Post(url+"/v2/app/blobs/uploads/", "", body)
		if err == nil {
			response.Body.Close()
		}
		answered <- err
	}()
	waittest.For(t, time.Minute, "the request runs", func() bool {
		return farewell.countTransfers(netip.MustParseAddr("127.0.0.1"), 0) == 1
	})
	vacated := make(chan bool, 1)
	go func() {
		vacate("127.0.0.1")
		vacated <- true
	}()
	vacate("192.0.2.1")
	vacate("2001:db8::1")
	if len(vacated) > 0 {
		t.Error("the address counts as vacant during a request")
	}
	upload.Close()
	if err := <-answered; err != nil {
		t.Error(err)
	}
	<-vacated
}
