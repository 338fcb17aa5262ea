package dev

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/filetest"
)

func TestDemoKeepsItsZones(t *testing.T) {
	filled := t.TempDir()
	filetest.Write(t, filepath.Join(filled, demoKeyFile), "")
	for _, c := range []struct {
		given options
		zones bool
	}{{options{data: t.TempDir()}, false}, {options{data: t.TempDir(), demo: true}, true}, {options{data: filled}, true}} {
		plan, err := c.given.plan()
		if err != nil {
			t.Fatal(err)
		}
		if argv := plan.argv("atoll", plan.nodes[2]); slices.Contains(argv, "--zone=rack-3") != c.zones {
			t.Errorf("%+v starts %q", c.given, argv)
		}
	}
}

func TestDemoFillsOnlyANewCluster(t *testing.T) {
	dir := t.TempDir()
	if plan, err := (options{data: dir, demo: true}).plan(); err != nil || !plan.auth {
		t.Errorf("a new demo has no logins: %v", err)
	}
	if plan, err := (options{data: dir, demo: true, auth: new(false)}).plan(); err != nil || plan.auth {
		t.Errorf("a demo with --auth=false has logins: %v", err)
	}
	if err := (File{Registry: "http://127.0.0.1:5000", Nodes: []Node{{Cluster: "127.0.0.1:5101"}}}).write(dir); err != nil {
		t.Fatal(err)
	}
	if _, err := (options{data: dir, demo: true}).plan(); err == nil || !strings.Contains(err.Error(), "only a new one") {
		t.Errorf("in the folder of another cluster: %v", err)
	}
	filetest.Write(t, filepath.Join(dir, demoKeyFile), "")
	if plan, err := (options{data: dir, demo: true}).plan(); err != nil || plan.auth {
		t.Errorf("a demo without logins does not start again as it was: %v", err)
	}
}
