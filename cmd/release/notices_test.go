package main

import (
	"strings"
	"testing"
)

func TestModuleWithoutLicenceFails(t *testing.T) {
	m := &module{Path: "example.net/m", Version: "v1.0.0", Dir: t.TempDir(), folders: map[string]bool{".": true, "copied": true}}
	files := tree{"NOTICE": []byte("by Ann"), "license.go": []byte("package m"), "copied/LICENSE": []byte("by Ben"), "unused/LICENSE": nil}
	if err := files.write(m.Dir); err != nil {
		t.Fatal(err)
	}
	if _, err := notices([]*module{m}); err == nil || !strings.Contains(err.Error(), "example.net/m v1.0.0 has no licence file") {
		t.Fatalf("without a licence of the whole module: %v", err)
	}

	if err := (tree{"COPYING": []byte("take it")}).write(m.Dir); err != nil {
		t.Fatal(err)
	}
	text, err := notices([]*module{m})
	if err != nil {
		t.Fatal(err)
	}
	for part, want := range map[string]bool{"take it": true, "by Ann": true, "by Ben": true, "package m": false, "unused": false} {
		if strings.Contains(string(text), part) != want {
			t.Errorf("want %q in the notices: %t\n%s", part, want, text)
		}
	}
}
