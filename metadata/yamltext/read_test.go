package yamltext

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestTime(t *testing.T) {
	for want, texts := range map[string][]string{
		"2030-01-31T00:00:00Z": {"2030-01-31", " 2030-01-31"},
		"2030-01-31T12:00:00Z": {"2030-01-31T12:00:00Z", "2030-01-31T14:00:00.000+02:00"},
		"is not a time":        {"", "soon", "2030-02-30", "01/02/2030", "31.01.2030", "1970-01-01", "2030-01-31 12:00"},
	} {
		for _, text := range texts {
			when, err := Time(text)
			got := when.UTC().Format(time.RFC3339)
			if err != nil {
				got = err.Error()
			}
			if !strings.Contains(got, want) {
				t.Errorf("%q: %s, want %s", text, got, want)
			}
		}
	}
}

func TestDecode(t *testing.T) {
	var into struct{ Name string }
	if err := Decode("---\nname: 010\n---\nnotes: [", &into); err != nil || into.Name != "010" {
		t.Errorf("the name is %q: %v", into.Name, err)
	}
	for text, want := range map[string]string{
		"nmae: a":                 "nmae not found",
		"```yaml\nname: a\n```\n": "line 1 is a code fence",
		`name: "v\d"`:             "single quotes",
		"name: *hunter2":          "needs quotes",
	} {
		err := Decode(text, &into)
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
}

// Stored rules and nodes' settings may have these forms, which YAML 1.2 forbids or reads otherwise. So does version 4 of the library.
func TestLooseFormsKeepTheirMeaning(t *testing.T) {
	for text, want := range map[string]string{
		"a: [x]# no space before the comment": "[x]",
		"a: {prefix: sso:, b: c}":             "map[b:c prefix:sso:]",
		"a: [sso:]":                           "[sso:]",
		"a:\n- b: {c: 1,\n  d: 2}":            "[map[b:map[c:1 d:2]]]",
	} {
		var got struct{ A any }
		if err := Decode(text, &got); err != nil || fmt.Sprint(got.A) != want {
			t.Errorf("%q: got %v, %v, want %s", text, got.A, err, want)
		}
	}
}
