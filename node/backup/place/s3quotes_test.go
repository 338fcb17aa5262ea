package place

import (
	"errors"
	"path/filepath"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/consensus/util/textfile"
)

// The server would only say that the signature does not match.
func TestCredentialsInCurlyQuotesAreRefused(t *testing.T) {
	file := filepath.Join(t.TempDir(), "credentials")
	for _, text := range []string{
		"access_key = “id”\nsecret_key = Zq7m\n",
		"access_key = id\nsecret_key = “Zq7m”\n",
		"access_key = id\nsecret_key = Zq7m\nsession_token = `Zq7m`\n",
	} {
		filetest.Write(t, file, text)
		if _, err := readCredentials(file); !errors.Is(err, textfile.ErrQuoted) || strings.Contains(err.Error(), "Zq7m") {
			t.Errorf("%q: the error is %v", text, err)
		}
	}
}
