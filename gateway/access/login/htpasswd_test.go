package login

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/rs/zerolog"
	"golang.org/x/text/encoding/unicode"
)

func TestParseHtpasswd(t *testing.T) {
	costly := "$2y$31$" + strings.Repeat("a", 53)
	for line, want := range map[string]string{
		"alice":                     "not NAME:HASH",
		":x":                        "not NAME:HASH",
		"alice:$apr1$secret$secret": "not bcrypt",
		"alice:{SHA}secret":         "not bcrypt",
		"alice:secret":              "not bcrypt",
		"alice:" + costly:           "cost 31",
		"a:" + strings.Replace(costly, "31", "04", 1) + "\na:" + strings.Replace(costly, "31", "04", 1): "duplicate user",
	} {
		_, err := parseHtpasswd([]byte(line))
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%q: %v", line, err)
		}
	}
	if _, err := OpenHtpasswd(filepath.Join(t.TempDir(), "none"), zerolog.Nop()); err == nil {
		t.Error("a file that is not there was opened")
	}
}

// Password files as editors save them give the same users and hashes. What shells and compose files leave is named.
func TestParseHtpasswdForms(t *testing.T) {
	hash := "$2y$05$" + strings.Repeat("a", 53)
	text := "alice:" + hash + "\n"
	utf16, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(strings.ReplaceAll(text, "\n", "\r\n"))
	if err != nil {
		t.Fatal(err)
	}
	for name, content := range map[string]string{
		"as it is": text, "byte-order mark": "\ufeff" + text, "UTF-16": utf16, "line ends of Windows": "alice:" + hash + "\r\n", "no line end": "alice:" + hash,
		"spaces": " alice : " + hash + "\t\n", "a comment of Apache's": "alice:" + hash + ":Alice, since May\n",
		"a comment of one's own": "alice:" + hash + " # since May",
	} {
		users, err := parseHtpasswd([]byte(content))
		if err != nil || len(users) != 1 || string(users["alice"]) != hash {
			t.Errorf("%s: %q, %v", name, users, err)
		}
	}
	for content, want := range map[string]string{
		"# users\n" + "alice," + hash:        "line 2 is not NAME:HASH",
		`"alice:` + hash + `"`:               "in quotes",
		"alice:'" + hash + "'":               "in quotes",
		strings.ReplaceAll(text, "$", "$$"):  "dollar signs doubled",
		"alice:" + hash + "bob:" + hash:      "give each user a line",
		text + "\x00":                        "line 2: it contains a NUL",
		"alice:y$05$" + hash[7:]:             "escape its dollar signs",
		"alice:" + hash[:len(hash)-2] + "\n": "is not bcrypt",
	} {
		if _, err := parseHtpasswd([]byte(content)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: error is %v, want it to say %q", content, err, want)
		}
	}
}
