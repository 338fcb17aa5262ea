package harbor

import (
	"os"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"

	"github.com/atollregistry/atoll/cmd/atoll/internal/harbor/harbortest"
	"github.com/atollregistry/atoll/consensus/util/filetest"
)

// psqlOutput returns what psql has printed for HashQuery at a Harbor 2.16.
func psqlOutput(t *testing.T, format string) string {
	t.Helper()
	return filetest.Read(t, "testdata/hashes-"+format+".txt")
}

func TestHashesInEveryFormat(t *testing.T) {
	for _, format := range []string{"aligned", "unaligned", "csv"} {
		plain := psqlOutput(t, format)
		wide, _ := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(plain)
		for _, text := range []string{plain, strings.TrimSpace(plain), wide, "\ufeff" + strings.ReplaceAll(plain, "\n", "\r\n")} {
			hashes, err := ReadHashes([]byte(text))
			if err != nil {
				t.Fatalf("%s: %v", format, err)
			}
			robot, user := hashes.robot(1, "robot$web+ci"), hashes.user(3, "alice")
			if !strings.HasPrefix(robot, "pbkdf2-sha256:4096:") || !strings.HasPrefix(user, "pbkdf2-sha256:600000:") {
				t.Errorf("%s: the hashes are %q and %q", format, robot, user)
			}
			var none *Hashes
			if got := hashes.robot(2, "robot$web+ci") + hashes.user(3, "bob") + none.user(3, "alice") + none.robot(1, "ci"); got != "" {
				t.Errorf("%s: somebody else gets %s", format, got)
			}
		}
	}
}

func TestTruncatedHashes(t *testing.T) {
	text := strings.TrimSpace(psqlOutput(t, "unaligned"))
	for length := range len(text) {
		if _, err := ReadHashes([]byte(text[:length])); err == nil {
			t.Fatalf("the first %d bytes were accepted", length)
		}
	}
}

func TestDamagedHashes(t *testing.T) {
	const row = "user|3|61|sha1|salt|4b007901b765489abead49d926f721d0|1700000000123|1\n"
	for text, says := range map[string]string{
		row + row:                "line 2 is cut short, or is from another run",
		"ERROR: no such table\n": "line 1 is not a whole row",
		strings.Replace(row, "sha1", "argon2", 1): "line 1 has a password version",
		strings.Replace(row, "21d0", "", 1):       "line 1 has a damaged",
	} {
		if _, err := ReadHashes([]byte(text)); err == nil || !strings.Contains(err.Error(), says) || strings.Contains(err.Error(), "4b00") {
			t.Errorf("%v, want %s", err, says)
		}
	}
}

func TestOnlyCurrentHashesAreGiven(t *testing.T) {
	hashes, err := ReadHashes([]byte("robot|1|6369|sha256|salt|4b007901b765489abead49d926f721d0|1700000000123|1\n"))
	if err != nil {
		t.Fatal(err)
	}
	s := harbortest.New(t)
	for updated, want := range map[string][]string{
		"2023-11-14T22:13:20.123Z":      {"secret-hash: pbkdf2-sha256:4096:salt:"},
		"2023-11-14T22:13:20.123+05:30": {"secret-hash: "},
		"2023-11-14T22:13:21.456Z":      {"!pbkdf2", "run the query for --secrets again"},
	} {
		s.Set("/robots", `[{id: 1, name: robot$ci, expires_at: -1, update_time: "`+updated+`"}]`)
		expect(t, s, "admin", Options{Hashes: hashes}, want...)
	}
}

func TestTheManualHasTheQuery(t *testing.T) {
	if page, err := os.ReadFile("../../../../docs/harbor.md"); err != nil || !strings.Contains(string(page), HashQuery) {
		t.Errorf("docs/harbor.md lacks the query: %v", err)
	}
}
