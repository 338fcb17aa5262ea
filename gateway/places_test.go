package gateway

import (
	"testing"

	"github.com/atollregistry/atoll/consensus/util/nettest"
	"github.com/atollregistry/atoll/gateway/limit"
	"github.com/atollregistry/atoll/gateway/listener/connection"
)

func TestPlaces(t *testing.T) {
	var places limit.Places
	taken := func(want float64) {
		t.Helper()
		if got := places.Taken(); got != want {
			t.Errorf("%v of the places are taken, not %v", got, want)
		}
	}
	taken(0)
	g := New(Config{MaxConcurrentUploads: 2, Places: &places}, newTestMetadata(t), newMemoryBlobs()).(*gateway)
	release, err := g.uploads.Acquire(t.Context(), 1)
	if err != nil {
		t.Fatal(err)
	}
	taken(0.5)
	release()
	taken(0)

	inner := nettest.Listen(t)
	listener := connection.NewListener(inner, connection.ListenerConfig{MaxConnections: 4})
	defer listener.Close()
	places.Watch(listener)
	client := nettest.Dial(t, inner.Addr().String())
	defer client.Close()
	served, err := listener.Accept()
	if err != nil {
		t.Fatal(err)
	}
	taken(0.25)
	if err := served.Close(); err != nil {
		t.Fatal(err)
	}
	taken(0)
}
