package config

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/atollregistry/atoll/cmd/atoll/input"
	"github.com/atollregistry/atoll/consensus/util/filetest"
)

// Settings are read as people write them, whatever they are written in.
func TestPlainSettings(t *testing.T) {
	for _, text := range []any{true, 1, "true", "True", "TRUE", "1", "yes", "on"} {
		if got, err := input.Bool.Parse(text); got != true || err != nil {
			t.Errorf("%v is %v, %v", text, got, err)
		}
	}
	for _, text := range []any{false, 0, "false", "False", "0", "no", "off"} {
		if got, err := input.Bool.Parse(text); got != false || err != nil {
			t.Errorf("%v is %v, %v", text, got, err)
		}
	}
	if got, err := input.Bool.Parse("2"); err == nil {
		t.Errorf("2 is %v", got)
	}
	if got, err := input.Duration.Parse("90d"); got != 90*24*time.Hour || err != nil {
		t.Errorf("90d is %v, %v", got, err)
	}
	if _, err := input.Headers.Parse(`["A: b",` + "\u00a0" + `"C: [d]"]`); err == nil || !strings.Contains(err.Error(), "special space (U+00A0)") {
		t.Errorf("a no-break space between headers: %v", err)
	}
	if _, err := input.Issuers.Parse("[{issuer: https://a.example, audiance: b}]"); err == nil || !strings.Contains(err.Error(), `unknown key "audiance": did you mean "audience"?`) {
		t.Errorf("a wrong key of an issuer: %v", err)
	}
	file := filepath.Join(t.TempDir(), "atoll.yaml")
	for _, origins := range []string{"*", "[*]", "\n    - *"} {
		filetest.Write(t, file, "registry:\n  cors-origins: "+origins+"\n")
		if _, _, err := readConfigFile(file); err == nil || !strings.Contains(err.Error(), `* needs quotes: "*"`) {
			t.Errorf("%q: %v", origins, err)
		}
	}
}
