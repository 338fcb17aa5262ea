package gateway

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/needtest"
)

// TestPushByHand runs the commands that docs/protocol.md has for curl.
func TestPushByHand(t *testing.T) {
	needtest.Programs(t, "curl")
	page, err := os.ReadFile("../docs/protocol.md")
	if err != nil {
		t.Fatal(err)
	}
	_, rest, found := strings.Cut(string(page), "\n## Push and pull with curl\n")
	_, rest, fenced := strings.Cut(rest, "\n```sh\n")
	script, _, _ := strings.Cut(rest, "\n```")
	if !found || !fenced || strings.Count(script, "\n") != 2 {
		t.Fatalf("the page has no three lines: %q", script)
	}
	dir, layer := t.TempDir(), bytes.Repeat([]byte("layer"), 1000)
	if err := os.WriteFile(filepath.Join(dir, "layer.tar"), layer, 0o600); err != nil {
		t.Fatal(err)
	}
	r := newRegistry(t, Config{})
	shell := exec.CommandContext(t.Context(), "sh", "-euc", script)
	shell.Dir, shell.Env = dir, append(os.Environ(), "REGISTRY="+r.server.URL, "LOGIN=ann:secret")
	if out, err := shell.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	r.want(200, "GET", fmt.Sprintf("/v2/team/app/blobs/sha256:%x", sha256.Sum256(layer)), nil)
}
