package webtest

import (
	"context"
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/node/edge"
	"github.com/atollregistry/atoll/node/nodetest"
	"github.com/atollregistry/atoll/node/operator/remote"
)

// edgeGroupPage shows what fillEdges has done.
const edgeGroupPage = "edges?group=gpu"

// fillEdges gives the demo a group with one edge that is warm, and one with long names that can't be.
func fillEdges(t *testing.T, c *nodetest.Cluster, s *site) {
	var made struct{ Token string }
	err := remote.SendAPI(t.Context(), s.m.Config.Home(), http.MethodPost, "/edge-groups/gpu/tokens", struct{}{}, &made)
	tokenFile := filepath.Join(t.TempDir(), "token")
	if err := errors.Join(err, os.WriteFile(tokenFile, []byte(made.Token), 0o600)); err != nil {
		t.Fatal(err)
	}
	s.post("edges", "do", "save", "group", longName(63), "open", longName(100))
	s.post("edges", "do", "save", "group", "gpu", "open", "shop/** "+longName(100), "number", "7")
	s.post("edges", "do", "rule", "group", "gpu", "repositories", longName(100))
	s.post("edges", "do", "warm", "group", "gpu", "image", "shop/web:2.4.1")
	for _, cfg := range []edge.Config{{Name: "host17", Zone: "site1/rack7", Platform: "linux/amd64"}, {Name: longName(253), Zone: longName(63), Platform: "linux/s390x"}} {
		cfg.Join, cfg.TokenFile = []string{"http://" + s.m.Config.Registry.Listen}, tokenFile
		cfg.Data, cfg.MaxBytes, cfg.Listen = t.TempDir(), 1<<30, "127.0.0.1:0"
		t.Cleanup(loop.Start(t.Context(), func(ctx context.Context) {
			if err := edge.Run(ctx, cfg); err != nil {
				t.Error(err)
			}
		}))
	}
	c.Eventually(nodetest.FormTimeout, "the page shows how far both edges are", func() error {
		if _, page := s.ask(operatorName, http.MethodGet, edgeGroupPage, nil); !strings.Contains(page, "1 image") || !strings.Contains(page, "nothing for linux/s390x") {
			return errors.New("it does not")
		}
		return nil
	})
}
