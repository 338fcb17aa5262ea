package textfile

import (
	"maps"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"

	"github.com/atollregistry/atoll/consensus/util/filetest"
)

// saved returns a text as different programs save it.
func saved(t *testing.T, text string) map[string]string {
	t.Helper()
	encode := func(e encoding.Encoding) string {
		encoded, err := e.NewEncoder().String(strings.ReplaceAll(text, "\n", "\r\n"))
		if err != nil {
			t.Fatal(err)
		}
		return encoded
	}
	return map[string]string{
		"as it is":                     text,
		"line ends of Windows":         strings.ReplaceAll(text, "\n", "\r\n"),
		"line ends of old Macs":        strings.ReplaceAll(text, "\n", "\r"),
		"byte-order mark":              "\ufeff" + text,
		"joined with byte-order marks": strings.ReplaceAll(text, "\n", "\n\ufeff"),
		"UTF-16, little-endian":        encode(unicode.UTF16(unicode.LittleEndian, unicode.UseBOM)),
		"UTF-16, big-endian":           encode(unicode.UTF16(unicode.BigEndian, unicode.UseBOM)),
	}
}

func TestDecode(t *testing.T) {
	const want = "a: b # Ærøskøbing 北京\nc: d\n"
	for name, content := range saved(t, want) {
		if got, err := Decode([]byte(content)); got != want || err != nil {
			t.Errorf("%s: %q, %v", name, got, err)
		}
	}
	for _, short := range []string{"", "a", "ab", "\xe9t\xe9 in Latin-1"} {
		if got, err := Decode([]byte(short)); got != short || err != nil {
			t.Errorf("%q: %q, %v", short, got, err)
		}
	}
	if _, err := Decode([]byte("a\nb\x00")); err == nil || !strings.Contains(err.Error(), "line 2: it contains a NUL") {
		t.Errorf("no text: %v", err)
	}
	if _, err := Decode([]byte("a\x00b\x00")); err == nil || !strings.Contains(err.Error(), "UTF-16 without a byte-order mark") {
		t.Errorf("UTF-16 without its mark: %v", err)
	}
}

func TestWord(t *testing.T) {
	const want = "atoll1.id.secret"
	forms := saved(t, want+"\n")
	maps.Copy(forms, map[string]string{
		"no line end": want, "spaces around": " \t" + want + "\u00a0\n\n",
	})
	for name, content := range forms {
		if got, err := Word([]byte(content)); got != want || err != nil {
			t.Errorf("%s: %q, %v", name, got, err)
		}
	}
}

func TestReadSecret(t *testing.T) {
	file := filepath.Join(t.TempDir(), "secret")
	for name, c := range map[string]struct{ content, want string }{
		"a line": {" pass word\"\n", "pass word\""}, "pasted": {"\n\tsecret\u00a0\u200b \n\n", "secret"}, "JSON": {"{\n}\n", "{\n}"},
		"spaces": {" \n", ""}, "no line end": {"secret", "secret"}, "as Windows has it": {"\ufeffsecret\r\n", "secret"},
		"empty": {"", ""}, "an empty line": {"\n", ""}, "two lines": {"one\ntwo\n", ""},
	} {
		filetest.Write(t, file, c.content)
		if got, err := ReadSecret(file); got != c.want || (err == nil) != (c.want != "") {
			t.Errorf("%s: %q, %v", name, got, err)
		}
	}
}

func TestWordNamesWhatPastingAdds(t *testing.T) {
	for text, cause := range map[string]string{
		"`a.b`\n": "in quotes", "“a.b”\u00a0": "in quotes", "\ta.\u200bb": "invisible character", "a.\nb\n": "line break",
	} {
		if _, err := Word([]byte(text)); err == nil || !strings.Contains(err.Error(), cause) {
			t.Errorf("%q: got %v, want %q", text, err, cause)
		}
	}
}
