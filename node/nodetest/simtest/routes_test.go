package simtest

import (
	"encoding/json"
	"net/http"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/nettest"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/node/nodetest"
)

func TestEveryChangeIsDrawn(t *testing.T) { nettest.Run(t, testEveryChangeIsDrawn) }

func testEveryChangeIsDrawn(t *testing.T) {
	_, body, err := nodetest.Start(t, 1).Members[0].Do(http.MethodGet, api.Prefix+"/openapi.json", nil, nil)
	var document struct {
		Paths map[string]map[string]struct{ OperationID string }
	}
	if err != nil || json.Unmarshal(body, &document) != nil {
		t.Fatalf("the list of routes: %v: %.200s", err, body)
	}
	changes := map[string]bool{}
	for _, methods := range document.Paths {
		for method, route := range methods {
			changes[route.OperationID] = method != "get"
		}
	}
	drawn := map[string]bool{}
	for _, k := range allKinds() {
		for _, id := range k.routes {
			drawn[id] = true
		}
	}
	for id, isChange := range changes {
		if isChange && !drawn[id] && undrawn[id] == "" {
			t.Errorf("no step of the simulation calls %s: add a chore to a theme, or give the reason in undrawn", id)
		}
	}
	for id := range undrawn {
		if !changes[id] || drawn[id] {
			t.Errorf("undrawn has %s, which is drawn, changes nothing, or is no route", id)
		}
	}
}
