package config

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/node/settings"
)

// What the first release started with, a node that has data starts with, and says what is
// wrong. A new node is refused for what says "refused".
func TestFormsOfFirstRelease(t *testing.T) {
	t.Chdir(t.TempDir())
	const plain = "registry: {plain-http: true}\n"
	for name, row := range map[string]struct {
		recorded, file string
		key            string
		value          any
		warning        string
		refused        bool
	}{
		"octal number as name":                {"8", "name: 010\n" + plain, "name", "8", `name: 010 is a number, read as 8`, false},
		"octal number of YAML 1.2":            {"15", "name: 0o17\n" + plain, "name", "15", `write name: "15"`, false},
		"hexadecimal number as name":          {"31", "name: 0x1F\n" + plain, "name", "31", `write name: "31"`, false},
		"number with underscore as name":      {"1000", "name: 1_000\n" + plain, "name", "1000", `write name: "1000"`, false},
		"number as name":                      {"8", "name: 8\n" + plain, "name", "8", "", false},
		"name with a tag":                     {"n1", "name: !!binary bjE=\n" + plain, "name", "n1", "", false},
		"alias of a number":                   {"n1", "parity: &p 1\nzone: *p\n" + plain, "zone", "1", "", false},
		"all addresses as the node's":         {"n1", "cluster: {address: \"0.0.0.0:5100\"}\n" + plain, "cluster.address", "0.0.0.0:5100", `cluster.address: "0.0.0.0:5100" can be listened on, but no other node`, true},
		"all addresses of IPv6":               {"n1", "cluster: {address: \"[::]:5100\"}\n" + plain, "cluster.address", "[::]:5100", "no other node can connect to it", true},
		"all addresses to join":               {"n1", "join: [\"0.0.0.0:5100\"]\n" + plain, "join", []string{"0.0.0.0:5100"}, `join: "0.0.0.0:5100"`, true},
		"all addresses as realm":              {"n1", "auth: {realm: \"http://0.0.0.0:5000/token\"}\n" + plain, "auth.realm", "http://0.0.0.0:5000/token", "auth.realm: ", true},
		"dollar in a file's name":             {"n1", "audit: {file: audit$x.log}\n" + plain, "audit.file", "audit$x.log", "line 1: audit.file: \"audit$x.log\" has a ~, a $", true},
		"second document":                     {"n1", plain + "zone: a\n---\nzone: b\n", "zone", "b", "", false},
		"second document with an unknown key": {"n1", plain + "zone: a\n---\ncolour: red\n", "zone", "a", `line 4: unknown key "colour"`, true},
		"second document with a wrong value":  {"n1", plain + "parity: 1\n---\nzone: b\nparity: x\n", "parity", 1, `line 5: parity: "x" is not a whole number`, true},
		"second document without settings":    {"n1", plain + "zone: a\n---\nnotes\n---\nzone: c\n", "zone", "c", "line 4: expected settings", true},
		"second document that is no YAML":     {"n1", plain + "zone: a\n---\na: b: c\n", "zone", "a", "line 4: mapping values are not allowed", true},
	} {
		t.Run(name, func(t *testing.T) {
			folder := t.TempDir()
			load := func() (settings.Config, error) {
				args := []string{"--data=" + folder}
				if !strings.Contains(row.file, "name: ") {
					args = append(args, "--name="+row.recorded)
				}
				cfg, err := parse(t, row.file, nil, args)
				if err != nil {
					t.Fatal(err)
				}
				return cfg, cfg.Validate()
			}
			if row.refused {
				if _, err := load(); err == nil || !strings.Contains(err.Error(), row.warning) {
					t.Errorf("a new node: error is %v, want it to say %q", err, row.warning)
				}
			}
			identity := fmt.Sprintf(`{"format": 1, "id": "0b0e7a52-6a3c-4f0e-9d5e-3f1f5f0a7c11", "name": %q}`, row.recorded)
			filetest.Write(t, folder+"/node.json", identity)
			cfg, err := load()
			if err != nil {
				t.Fatalf("the node does not start: %v", err)
			}
			if got := Values(cfg)[row.key]; !reflect.DeepEqual(got, row.value) {
				t.Errorf("%s is %v, want %v", row.key, got, row.value)
			}
			warnings := cfg.Doubts()
			if len(warnings) > 1 || (len(warnings) == 1) != (row.warning != "") || row.warning != "" && !strings.Contains(warnings[0].Error(), row.warning) {
				t.Errorf("warnings are %v, want %q", warnings, row.warning)
			}
		})
	}
}
