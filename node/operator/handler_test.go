package operator_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/consensus/util/requesttest"
	"github.com/atollregistry/atoll/gateway/access/audit"
	"github.com/atollregistry/atoll/node/nodetest"
	"github.com/atollregistry/atoll/node/operator/socket"
)

// The socket answers as testdata/socket.txt says, and what only the socket has is not on the registry port.
func TestSocket(t *testing.T) {
	audit := filepath.Join(t.TempDir(), "audit.log")
	m := nodetest.StartWithTokens(t, 1, func(m *nodetest.Member) { m.Config.Audit.File = audit }).Members[0]
	table := filetest.ReadBytes(t, "testdata/socket.txt")
	table = regexp.MustCompile(`(?m)^(#.*)?\n`).ReplaceAll(table, nil)
	rows := strings.Split("\n"+string(table), "\n> ")[1:]
	if len(rows) < 50 {
		t.Fatalf("the table has only %d requests", len(rows))
	}
	records := followAudit(t, audit)
	for _, row := range rows {
		request, want, _ := strings.Cut(strings.TrimSpace(row), "\n")
		got := askSocket(t, m.Config.Home(), request) + records()
		if !regexp.MustCompile(`^` + strings.ReplaceAll(regexp.QuoteMeta(want), "…", ".*") + `$`).MatchString(got) {
			t.Errorf("> %s\n%s\nwant:\n%s", request, got, want)
		}
	}

	for _, route := range []string{
		"GET /backup", "GET /blobs/" + nodetest.Digest(nil), "POST /verify?rate=0", "POST /access", "POST /restore", "POST /restore/import",
		"GET /debug/pprof/",
	} {
		method, path, _ := strings.Cut(route, " ")
		for _, path := range []string{path, "/api/v1" + path} {
			response, body, err := m.Do(method, path, nil, nil)
			if err != nil {
				t.Fatal(err)
			}
			if response.StatusCode != http.StatusNotFound && response.StatusCode != http.StatusMethodNotAllowed {
				t.Errorf("the registry port answers %s %s with %s: %.200s", method, path, response.Status, body)
			}
		}
	}
}

// askSocket sends a request of the table, and returns the answer in the table's form.
func askSocket(t *testing.T, dataDir, request string) string {
	t.Helper()
	method, rest, _ := strings.Cut(request, " ")
	path, body, _ := strings.Cut(rest, " ")
	body = strings.ReplaceAll(body, "MEBIBYTE", strings.Repeat("x", 1<<20))
	r := requesttest.New(t, method, "http://admin"+path, strings.NewReader(body))
	r.Header.Set("Content-Type", "application/json")
	answer, err := requesttest.Read(socket.Do(dataDir, r))
	if err != nil {
		t.Fatal(err)
	}
	kind, _, _ := strings.Cut(answer.Header.Get("Content-Type"), ";")
	if kind == "application/vnd.atoll.state-slices" {
		answer.Text = ""
	}
	return strings.TrimSpace(fmt.Sprint(answer.StatusCode, " ", kind, " ", strings.ReplaceAll(answer.Text, "\n", " ")))
}

// followAudit returns a function that returns the records which an audit log has gained, in the table's form.
func followAudit(t *testing.T, file string) func() string {
	seen := 0
	return func() (added string) {
		content := filetest.ReadBytes(t, file)
		for line := range bytes.Lines(content[seen:]) {
			var r audit.AuditRecord
			if err := json.Unmarshal(line, &r); err != nil {
				t.Fatal(err)
			}
			if r.Subject != "operator" || r.Method != "operator" || !strings.HasPrefix(r.Client, fmt.Sprint("uid ", os.Getuid())) {
				t.Errorf("the record does not name the operator: %s", line)
			}
			added += fmt.Sprintf("\naudit: %s, %s, %q, %q", r.Event, r.Result, r.Object, r.Change)
		}
		seen = len(content)
		return added
	}
}
