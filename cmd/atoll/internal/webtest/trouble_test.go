package webtest

import (
	"archive/zip"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/atollregistry/atoll/node/nodetest"
)

// The pages that show what fillTroubles has done.
const (
	vulnerableImage   = "vulnerabilities?repository=payments/ledger&reference=3.2.0"
	bannedImage       = "image?repository=payments/gateway&reference=1.0.7"
	deletedRepository = "repository?name=ml/product-embeddings"
)

// findingsTimeout bounds the reading of the demo's layers and of a feed on a busy machine.
const findingsTimeout = 3 * time.Minute

// fillTroubles gives the demo packages, vulnerabilities, a ban, an exception and a deleted repository.
func fillTroubles(t *testing.T, c *nodetest.Cluster, s *site) {
	export := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if err := writeAdvisories(zip.NewWriter(w)); err != nil {
			t.Error(err)
		}
	}))
	t.Cleanup(export.Close)
	s.post("settings", "do", "inventory", "value", "true")
	c.Eventually(findingsTimeout, "the demo has findings of its own", func() error {
		_, page := s.ask(operatorName, http.MethodGet, "vulnerabilities?repository=shop/web&reference=2.4.0", nil)
		if !strings.Contains(page, "From the base image (layers 1 to 2): 1 critical, 1 high, 1 medium") {
			return errors.New("those of the base image are missing")
		}
		return nil
	})
	s.post("advisories", "do", "load", "source", export.URL+"/Debian/all.zip", "force", "true")
	s.post("gates", "do", "ban", "image", "payments/gateway:1.0.7", "days", "7", "reason", "It logs card numbers")
	s.post("gates", "do", "except", "image", "shop/worker:0.9.12", "days", "7", "reason", longName(100))
	s.post(deletedRepository, "do", "delete")
	c.Eventually(findingsTimeout, "the page lists findings", func() error {
		if _, page := s.ask(operatorName, http.MethodGet, vulnerableImage, nil); !strings.Contains(page, "CVE-2099-") {
			return errors.New("it has none")
		}
		return nil
	})
}

// writeAdvisories writes made-up records about the demo's Debian, as OSV's export has them.
func writeAdvisories(archive *zip.Writer) error {
	const record = `{"id":"DEBIAN-CVE-2099-100%d","modified":%q,"summary":%q,"affected":[{"package":{"ecosystem":"Debian:99","name":%q},
		"ranges":[{"type":"ECOSYSTEM","events":[{"introduced":"0"},{"fixed":"99.1-1"}]}],"ecosystem_specific":{"urgency":%q}}]}`
	for i, flaw := range []struct{ summary, source, urgency string }{
		{"A long header overflows a buffer", "curl", "high"}, {longName(200), "bash", "medium"}, {"", "coreutils", "low"},
	} {
		file, err := archive.Create(fmt.Sprint(i, ".json"))
		if err == nil {
			_, err = fmt.Fprintf(file, record, i, time.Now().Format(time.RFC3339), flaw.summary, flaw.source, flaw.urgency)
		}
		if err != nil {
			return err
		}
	}
	return archive.Close()
}
