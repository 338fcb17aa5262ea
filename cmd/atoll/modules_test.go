package main

import (
	"flag"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

//go:generate go test -run ^TestLinkedModules$ . -write-modules

var writeModules = flag.Bool("write-modules", false, "rewrite testdata/modules.txt")

// The list is checked in, so that a review shows each module that a change adds to the program.
func TestLinkedModules(t *testing.T) {
	const list = "testdata/modules.txt"
	goList := exec.Command("go", "list", "-deps", "-f", "{{with .Module}}{{.Path}}{{end}}", ".")
	goList.Env = append(os.Environ(), "GOOS=linux", "GOARCH=amd64", "CGO_ENABLED=0")
	goList.Stderr = t.Output()
	out, err := goList.Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	linked := slices.Compact(slices.Sorted(strings.FieldsSeq(string(out))))
	want := strings.Join(linked, "\n") + "\n"
	if *writeModules {
		if err := os.WriteFile(list, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if listed, err := os.ReadFile(list); err != nil || string(listed) != want {
		t.Errorf("%s does not list the program's modules (%v): run 'go generate ./cmd/atoll', and check what has changed", list, err)
	}
}
