package main

import (
	"encoding/pem"
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestRemoveCA(t *testing.T) {
	other := httptest.NewTLSServer(http.NotFoundHandler())
	defer other.Close()
	ca := folderOf(t, "ca", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: other.Certificate().Raw}))) + "/ca"
	s := startSite(t, 1, withLogins)
	s.apply("robots: {root: {groups: [admins], secret: {file: old}}}", "", "1 change made")
	s.as("root", oldSecret)
	s.atoll("mirror add a --repositories app --from " + other.URL)
	s.atoll("webhook add a " + other.URL)
	for _, kind := range []string{"mirror", "webhook"} {
		s.refused(kind+" change a --no-ca --ca "+ca, "no-ca")
		s.atoll(kind+" change a --json --ca "+ca, "own_ca")
		s.atoll(kind + " change a --no-ca")
		s.has("the dump", s.dump(), "!CERTIFICATE")

		page := "/ui/" + kind + "?name=a"
		s.atoll(kind + " change a --ca " + ca)
		s.has(page, s.http(200, "GET", page, ""), "Forget the CA")
		s.http(200, "POST", page, "do=save&no-ca=on", "Content-Type", "application/x-www-form-urlencoded")
		s.has(page, s.http(200, "GET", page, ""), "!Forget the CA")
	}
}
