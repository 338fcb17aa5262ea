package config

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/spf13/pflag"
	"golang.org/x/text/encoding/unicode"

	"github.com/atollregistry/atoll/cmd/atoll/input"
	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/node/settings"
)

// parse reads a configuration from a file's content, an environment and flags.
func parse(t *testing.T, content string, environ, args []string) (settings.Config, error) {
	t.Helper()
	if content != "" {
		path := filepath.Join(t.TempDir(), "atoll.yaml")
		filetest.Write(t, path, content)
		environ = append(environ, Variable+"="+path)
	}
	flags := pflag.NewFlagSet("serve", pflag.ContinueOnError)
	AddFlags(flags)
	if err := flags.Parse(args); err != nil {
		return settings.Config{}, err
	}
	return Load(flags, environ)
}

func TestConfigPrecedence(t *testing.T) {
	file := "name: of-file\nzone: of-file\nparity: 1\nregistry:\n  listen: of-file:1\n"
	environ := []string{"ATOLL_NAME=of-environment", "ATOLL_ZONE=of-environment", "PATH=/bin", "ATOLL_PARITY="}
	cfg, err := parse(t, file, environ, []string{"--name=of-flag"})
	if err != nil {
		t.Fatal(err)
	}
	want := settings.DefaultConfig()
	want.Name, want.Zone, want.Parity, want.Registry.Listen = "of-flag", "of-environment", 1, "of-file:1"
	if !reflect.DeepEqual(cfg, want) {
		t.Errorf("configuration is\n%+v, want\n%+v", cfg, want)
	}
}

// Every setting can be given in each of the three ways, and arrives in its field.
func TestConfigReachesEveryField(t *testing.T) {
	values := map[input.Kind]struct {
		text string
		want any
	}{
		input.Keyword:  {"WORD", "word"},
		input.Text:     {"some text", "some text"},
		input.List:     {"a:1,b:2", []string{"a:1", "b:2"}},
		input.Bool:     {"true", true},
		input.Number:   {"3", 3},
		input.Bytes:    {"1.5MiB", 1572864},
		input.Duration: {"90s", 90 * time.Second},
		input.File:     {"/etc/some file", "/etc/some file"},
		input.Folders:  {"/a,/b", []string{"/a", "/b"}},
		input.Issuers:  {`[{"issuer":"https://x","groups-claim":"g"}]`, []settings.IssuerConfig{{Issuer: "https://x", GroupsClaim: "g"}}},
		input.Headers:  {"X-List: a, b", []string{"X-List: a, b"}},
	}
	for _, s := range Settings() {
		t.Run(s.Key, func(t *testing.T) {
			value := values[s.Kind]
			yaml := strconv.Quote(value.text)
			for part := range strings.SplitSeq(reverse(s.Key), ".") {
				yaml = part + ": " + yaml
				yaml = "{" + yaml + "}"
			}
			for source, given := range map[string]struct {
				file          string
				environ, args []string
			}{
				"file":         {file: yaml},
				"environment":  {environ: []string{s.Environment() + "=" + value.text}},
				"command line": {args: []string{"--" + s.Flag() + "=" + value.text}},
			} {
				cfg, err := parse(t, given.file, given.environ, append(given.args, "--name=n1"))
				if s.Key == "name" {
					cfg, err = parse(t, given.file, given.environ, given.args)
				}
				if err != nil {
					t.Errorf("%s: %v", source, err)
					continue
				}
				got := reflect.ValueOf(Values(cfg)[s.Key])
				if !got.IsValid() || !reflect.DeepEqual(got.Interface(), reflect.ValueOf(value.want).Convert(got.Type()).Interface()) {
					t.Errorf("%s: value is %v, want %v", source, got, value.want)
				}
			}
		})
	}
}

func reverse(key string) string {
	parts := strings.Split(key, ".")
	for i := range len(parts) / 2 {
		parts[i], parts[len(parts)-1-i] = parts[len(parts)-1-i], parts[i]
	}
	return strings.Join(parts, ".")
}

// The table of settings is the same as what node can be told.
func TestSettingsMatchConfig(t *testing.T) {
	known := map[string]bool{}
	for _, s := range Settings() {
		if known[s.Key] {
			t.Errorf("setting %s is there twice", s.Key)
		}
		known[s.Key] = true
	}
	var walk func(prefix string, typ reflect.Type)
	walk = func(prefix string, typ reflect.Type) {
		for field := range typ.Fields() {
			key := prefix + field.Tag.Get("koanf")
			if !field.IsExported() {
				continue
			}
			if field.Type.Kind() == reflect.Struct {
				walk(key+".", field.Type)
				continue
			}
			if !known[key] {
				t.Errorf("settings.Config has %s (field %s), the settings do not", key, field.Name)
			}
			delete(known, key)
		}
	}
	walk("", reflect.TypeFor[settings.Config]())
	for key := range known {
		t.Errorf("setting %s is not in settings.Config", key)
	}
}

// Two settings must not share a spelling.
func TestSettingSpellings(t *testing.T) {
	for name, spelling := range map[string]func(Setting) string{"flag": Setting.Flag, "environment": Setting.Environment} {
		seen := map[string]string{FlagName: "the file", Variable: "the file"}
		for _, s := range Settings() {
			if other, taken := seen[spelling(s)]; taken {
				t.Errorf("%s %s stands for %s and %s", name, spelling(s), other, s.Key)
			}
			seen[spelling(s)] = s.Key
			if name == "environment" && kubernetesVariable.MatchString(spelling(s)) {
				t.Errorf("%s counts as a variable of Kubernetes", spelling(s))
			}
		}
	}
}

func TestConfigFaults(t *testing.T) {
	tests := []struct {
		name    string
		file    string
		environ []string
		args    []string
		want    []string
	}{
		{name: "unknown key", file: "regsitry: {listen: x}", want: []string{`atoll.yaml: line 1: unknown key "regsitry.listen": did you mean "registry.listen"?`}},
		{name: "unknown key, nothing near", file: "colour: red", want: []string{`unknown key "colour"`}},
		{name: "unknown variable", environ: []string{"ATOLL_DATE=x"}, want: []string{`environment: unknown variable "ATOLL_DATE": did you mean "ATOLL_DATA"?`}},
		{name: "unknown flag", args: []string{"--nmae=x"}, want: []string{"unknown flag: --nmae"}},
		{name: "section is a value", file: "limits: 5", want: []string{"limits is a section, and takes no value: it needs", "limits.uploads"}},
		{name: "value is a section", file: "name: {first: a}", want: []string{`unknown key "name.first"`}},
		{name: "number in file", file: "limits: {uploads: many}", want: []string{`limits.uploads: "many" is not a whole number`}},
		{name: "fraction", file: "parity: 1.5", want: []string{`parity: 1.5 is not a whole number`}},
		{name: "number in environment", environ: []string{"ATOLL_PARITY=x"}, want: []string{`environment: ATOLL_PARITY: "x" is not a whole number`}},
		{name: "number in flag", args: []string{"--parity=x"}, want: []string{`"x" for "--parity"`, "is not a whole number"}},
		{name: "duration without unit", file: "shutdown-timeout: 30", want: []string{"shutdown-timeout: 30 is not a duration, like"}},
		{name: "bytes", file: "capacity: 5 apples", want: []string{`capacity: "5 apples" is not a number of bytes, like`}},
		{name: "negative bytes", file: "capacity: -1", want: []string{"capacity: -1 is not a number of bytes"}},
		{name: "bool", file: "bootstrap: maybe", want: []string{`bootstrap: "maybe" is not true or false`}},
		{name: "list", file: "join: {a: b}", want: []string{`unknown key "join.a"`}},
		{name: "list of numbers", file: "join: [1]", want: []string{"join: [1] is not a list of texts"}},
		{name: "text is a list", file: "zone: [a]", want: []string{"zone: [a] is not a text"}},
		{name: "no value", file: "parity:", want: []string{"parity: no value: expected a whole number"}},
		{name: "no YAML", file: "a: b: c", want: []string{"read configuration file", "atoll.yaml"}},
		{name: "line", file: "# above\nzone: a\nlimits:\n  uploads: x", want: []string{`atoll.yaml: line 4: limits.uploads: "x" is not a whole number`}},
		{name: "a tab", file: "registry:\n\tlisten: :5000", want: []string{"line 2 has a tab: use spaces"}},
		{name: "copied with its fence", file: "```yaml\nzone: a\n```\n", want: []string{"line 1 is a code fence of a Markdown page"}},
		{name: "a no-break space", file: "zone: b\nregistry:\n  listen:\u00a0:5000", want: []string{"line 3 has an invisible character or a special space (U+00A0)"}},
		{name: "address in brackets", file: "registry:\n  listen: [::]:5000", want: []string{"line 2 has an address in brackets", `"[::]:5000"`}},
		{name: "equals sign", file: "# above\nname=n1", want: []string{"line 2: expected settings, in the form KEY: VALUE"}},
		{name: "home folder", environ: []string{"ATOLL_DATA=~/atoll"}, want: []string{`environment: ATOLL_DATA: "~/atoll" has a ~, a $ or a comment`}},
		{name: "comment of an env file", environ: []string{"ATOLL_DATA=/srv/atoll # on the large disk"}, want: []string{"or a comment"}},
		{name: "key twice", file: "zone: a\nzone: b", want: []string{"already defined"}},
		{name: "no file", environ: []string{"ATOLL_CONFIG=/nowhere/atoll.yaml"}, want: []string{"/nowhere/atoll.yaml: no such file"}},
		{name: "all of them", file: "colour: red\nparity: x", environ: []string{"ATOLL_COLOUR=red", "ATOLL_PARITY=y"},
			want: []string{`unknown key "colour"`, `parity: "x"`, `unknown variable "ATOLL_COLOUR"`, `ATOLL_PARITY: "y"`}},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			_, err := parse(t, test.file, test.environ, test.args)
			if err == nil {
				t.Fatal("no error")
			}
			for _, want := range test.want {
				if !strings.Contains(err.Error(), want) {
					t.Errorf("error is %q, want it to say %q", err, want)
				}
			}
		})
	}
}

// Configuration files as editors and Windows save them, and values as shells, env files
// and people write them, mean the same.
func TestConfigForms(t *testing.T) {
	const text = "# Zürich\nname: \"010\"\ndata: [/a, /b]\nparity: 1\nregistry:\n  listen: \"[::1]:5000\"\n"
	utf16, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(strings.ReplaceAll(text, "\n", "\r\n"))
	if err != nil {
		t.Fatal(err)
	}
	want := settings.DefaultConfig()
	want.Name, want.Data, want.Parity, want.Registry.Listen = "010", []string{"/a", "/b"}, 1, "[::1]:5000"
	plain := []string{"ATOLL_NAME=010", "ATOLL_DATA=/a,/b", "ATOLL_PARITY=1", "ATOLL_REGISTRY_LISTEN=[::1]:5000"}
	for name, form := range map[string]struct {
		file          string
		environ, args []string
	}{
		"as it is":                          {file: text},
		"line ends of Windows":              {file: strings.ReplaceAll(text, "\n", "\r\n")},
		"byte-order mark":                   {file: "\ufeff" + text},
		"UTF-16":                            {file: utf16},
		"number for a name":                 {file: strings.ReplaceAll(text, `"010"`, "010")},
		"marks of a document":               {file: "---\n" + text + "---\n# nothing more\n"},
		"a first document without settings": {file: "# ours\n---\n---\n" + text},
		"environment":                       {environ: plain},
	} {
		if cfg, err := parse(t, form.file, form.environ, form.args); err != nil || !reflect.DeepEqual(cfg, want) {
			t.Errorf("%s: configuration is\n%+v, %v, want\n%+v", name, cfg, err, want)
		}
	}
}

// Quotes that were taken for a part of the path would have a node start empty beside its data.
func TestConfigRefusesQuotes(t *testing.T) {
	for _, form := range []struct {
		file          string
		environ, args []string
	}{
		{file: `name: "'010'"`},
		{file: "name: “010”"},
		{file: "name: n1\n---\nregistry: {listen: \"'127.0.0.1:5000'\"}"},
		{file: `data: [/a, "'/b'"]`},
		{environ: []string{`ATOLL_DATA="/a,/b"`}},
		{environ: []string{`ATOLL_DATA="/a`}},
		{environ: []string{`ATOLL_ZONE=""`}},
		{args: []string{`--data=/a,"/b"`}},
	} {
		if _, err := parse(t, form.file, form.environ, form.args); err == nil || !strings.Contains(err.Error(), "quotes") {
			t.Errorf("%+v: the error is %v", form, err)
		}
	}
}

// A node goes on with the folder that it has, whatever that is called.
func TestConfigKeepsOddFolders(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, folder := range []string{`"data"`, "~", "$HOME"} {
		if err := os.Mkdir(folder, 0o700); err != nil {
			t.Fatal(err)
		}
		if cfg, err := parse(t, "", []string{"ATOLL_DATA=" + folder}, nil); err != nil || cfg.Home() != folder {
			t.Errorf("%s: data is in %q, %v", folder, cfg.Home(), err)
		}
	}
	if err := errors.Join(os.Mkdir(`"a`, 0o700), os.Mkdir(`b"`, 0o700)); err != nil {
		t.Fatal(err)
	}
	if cfg, err := parse(t, "", []string{`ATOLL_DATA="a,b"`}, nil); err != nil || cfg.Home() != `"a` {
		t.Errorf("two folders: data is in %q, %v", cfg.Data, err)
	}
}

func TestConfigAccepts(t *testing.T) {
	// Kubernetes sets such variables for a Service named atoll.
	environ := []string{
		"ATOLL_SERVICE_HOST=10.0.0.1", "ATOLL_SERVICE_PORT=5000", "ATOLL_SERVICE_PORT_REGISTRY=5000", "ATOLL_PORT=tcp://10.0.0.1:5000",
		"ATOLL_PORT_5000_TCP=tcp://10.0.0.1:5000", "ATOLL_PORT_5000_TCP_ADDR=10.0.0.1", "ATOLL_CLUSTER_SERVICE_HOST=10.0.0.2",
	}
	cfg, err := parse(t, "# nothing\nregistry:\ncluster: {}\nzone: 1\njoin: [a:1, b:2]\n", environ, []string{"--bootstrap"})
	if err != nil {
		t.Fatal(err)
	}
	if cfg.Zone != "1" || !cfg.Bootstrap || !reflect.DeepEqual(cfg.Join, []string{"a:1", "b:2"}) {
		t.Errorf("configuration is %+v", cfg)
	}
	if cfg.Name == "" {
		t.Error("the host's name is not the default name")
	}
	if cfg, err = parse(t, "auth: {login-life: 0}", nil, []string{"--scrub-period=0"}); err != nil || cfg.Auth.LoginLife != 0 || cfg.Scrub.Period != 0 {
		t.Errorf("no time without a unit: %v, %v, %v", cfg.Auth.LoginLife, cfg.Scrub.Period, err)
	}
	cfg, err = parse(t, "join: [a:1]", nil, []string{"--join=b:2", "--join", "c:3, d:4"})
	if err != nil {
		t.Fatal(err)
	}
	if !reflect.DeepEqual(cfg.Join, []string{"b:2", "c:3", "d:4"}) {
		t.Errorf("join = %q: flags add up and win over the file", cfg.Join)
	}
}

// Headers are written as people write them: YAML takes one without quotes for a name with a value.
func TestConfigHeaders(t *testing.T) {
	want := []string{"X-One: a, b", "X-Two: 2"}
	for name, given := range map[string]struct {
		file          string
		environ, args []string
	}{
		"file":        {file: "registry:\n  headers:\n    - 'X-One: a, b'\n    - X-Two: 2\n"},
		"environment": {environ: []string{`ATOLL_REGISTRY_HEADERS=["X-One: a, b", "X-Two: 2"]`}},
		"flag":        {args: []string{`--registry-headers=["X-One: a, b", "X-Two: 2"]`}},
	} {
		if cfg, err := parse(t, given.file, given.environ, given.args); err != nil || !reflect.DeepEqual(cfg.Registry.Headers, want) {
			t.Errorf("%s: %q, %v", name, cfg.Registry.Headers, err)
		}
	}
	if _, err := parse(t, "registry: {headers: [[a]]}", nil, nil); err == nil || !strings.Contains(err.Error(), "is not a list of headers, like") {
		t.Errorf("a list in the list: %v", err)
	}
}

func TestUntaggedOfZeroIsNotTheDefault(t *testing.T) {
	for variable, keeps := range map[string]bool{"ATOLL_NAME=n1": false, "ATOLL_COLLECT_UNTAGGED=0s": true} {
		flags := pflag.NewFlagSet("serve", pflag.ContinueOnError)
		AddFlags(flags)
		cfg, err := Load(flags, []string{variable})
		if err != nil || (cfg.Collect.UntaggedAge() < 0) != keeps {
			t.Errorf("with %s the age is %s (%v)", variable, cfg.Collect.UntaggedAge(), err)
		}
	}
}

func TestConfigRefusesWhatIsNoPath(t *testing.T) {
	for variable, cause := range map[string]string{
		"ATOLL_DATA=[/a]": "bracket", "ATOLL_BACKUP_KEY_FILE=AGE-SECRET-KEY-1PGZ9": "must name a file",
	} {
		if _, err := parse(t, "", []string{variable}, nil); !strings.Contains(fmt.Sprint(err), cause) || strings.Contains(err.Error(), "PGZ9") {
			t.Errorf("%s: the error is %v", variable, err)
		}
	}
}
