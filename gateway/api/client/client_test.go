package client

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/gateway/api"
)

// A password or a group's name in Latin-1 would be stored with other characters.
func TestTextThatIsNotUTF8IsNotSent(t *testing.T) {
	var received filetest.Log
	node := Client{Name: "node", Transport: InProcess(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(&received, r.Body)
	}))}
	send := func(password string) error {
		return node.Call(t.Context(), http.MethodPost, "/accounts", map[string]string{"password": password}, nil)
	}
	err := send("Gr\xfc\xdfe")
	if api.StatusOf(err) != http.StatusBadRequest || received.String() != "" {
		t.Fatalf("%q was sent: %v", &received, err)
	}
	if !strings.Contains(err.Error(), "is not UTF-8") || strings.Contains(err.Error(), "Gr") {
		t.Errorf("the error must name the cause, and not show the text: %v", err)
	}
	if err := send("Grüße"); err != nil || !received.Has(`{"password":"Grüße"}`) {
		t.Errorf("%q was sent: %v", &received, err)
	}
}
