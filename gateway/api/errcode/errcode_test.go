package errcode

import (
	"go/ast"
	"go/parser"
	"go/token"
	"net/http"
	"regexp"
	"strings"
	"testing"
)

// TestEveryErrorHasAReply fails if an error of the rooms, metadata or blobstore has no row in the table: it would be
// answered by a 500.
func TestEveryErrorHasAReply(t *testing.T) {
	table := parseFile(t, "errcode.go")
	known := map[string]bool{}
	ast.Inspect(table, func(n ast.Node) bool {
		pair, ok := n.(*ast.KeyValueExpr)
		if !ok {
			return true
		}
		if key, ok := pair.Key.(*ast.Ident); !ok || key.Name != "Err" {
			return true
		}
		switch value := pair.Value.(type) {
		case *ast.SelectorExpr:
			known[value.X.(*ast.Ident).Name+"."+value.Sel.Name] = true
		case *ast.Ident:
			known[value.Name] = true
		}
		return true
	})
	for file, prefix := range map[string]string{
		"../../oci/refusal/errors.go":         "refusal.Err",
		"../../limit/clients.go":              "limit.Err",
		"../../limit/rate.go":                 "limit.Err",
		"../../access/login/errors.go":        "login.Err",
		"../../access/login/token.go":         "login.Err",
		"../../../metadata/errors.go":         "metadata.Err",
		"../../../blobstore/errors.go":        "blobstore.Err",
		"../../../blobstore/disk/errors.go":   "disk.Err",
		"../../../blobstore/layout/errors.go": "layout.Err",
	} {
		pkg, name, found := strings.Cut(prefix, ".")
		if !found {
			pkg, name = "", prefix
		}
		sentinels := 0
		for _, sentinel := range sentinelsOf(parseFile(t, file), name) {
			sentinels++
			if pkg != "" {
				sentinel = pkg + "." + sentinel
			}
			if !known[sentinel] && sentinel != "layout.ErrZoneAway" { // That comes with ErrInsufficientNodes.
				t.Errorf("%s has no row in the table of replies", sentinel)
			}
		}
		if sentinels == 0 {
			t.Errorf("%s: no errors found", file)
		}
	}
}

func parseFile(t *testing.T, file string) *ast.File {
	t.Helper()
	parsed, err := parser.ParseFile(token.NewFileSet(), file, nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	return parsed
}

// sentinelsOf returns the package-level variables made by errors.New.
func sentinelsOf(file *ast.File, prefix string) (names []string) {
	for _, declaration := range file.Decls {
		general, ok := declaration.(*ast.GenDecl)
		if !ok || general.Tok != token.VAR {
			continue
		}
		for _, spec := range general.Specs {
			for _, name := range spec.(*ast.ValueSpec).Names {
				if strings.HasPrefix(name.Name, prefix) {
					names = append(names, name.Name)
				}
			}
		}
	}
	return names
}

func TestReplies(t *testing.T) {
	code := regexp.MustCompile(`^[A-Z_]+$`)
	for _, row := range replies {
		if row.Err == nil || row.Message == "" || !code.MatchString(row.Code) {
			t.Errorf("incomplete row %+v", row)
		}
		if row.Status < 400 || http.StatusText(row.Status) == "" {
			t.Errorf("%v: status %d", row.Err, row.Status)
		}
		retry := row.Status == http.StatusServiceUnavailable || row.Status == http.StatusTooManyRequests || row.Status == http.StatusInsufficientStorage
		if retry != (row.RetryAfter > 0) {
			t.Errorf("%v: status %d with Retry-After %d", row.Err, row.Status, row.RetryAfter)
		}
		// go-containerregistry retries only codes that it takes for temporary.
		if row.Status == http.StatusServiceUnavailable && row.Code != Unavailable {
			t.Errorf("%v: status %d with code %s", row.Err, row.Status, row.Code)
		}
		if found := Find(row.Err); found.Err != row.Err { // identity is tested
			t.Errorf("%v is answered as %v", row.Err, found.Err)
		}
	}
}
