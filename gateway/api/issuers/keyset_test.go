package issuers

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"strings"
	"testing"
)

func TestSizesOfRSAKeys(t *testing.T) {
	for bits, problem := range map[int]string{1024: "it has 1024 bits", 2048: "", 8192: "", 12288: "it has 12288 bits"} {
		modulus := base64.RawURLEncoding.EncodeToString(bytes.Repeat([]byte{0xff}, bits/8))
		keys, err := ParseKeys(fmt.Sprintf(`{"keys":[{"kty":"RSA","e":"AQAB","n":%q}]}`, modulus))
		if problem == "" && len(keys) != 1 || problem != "" && !strings.Contains(fmt.Sprint(err), problem) {
			t.Errorf("%d bits: %d keys, %v", bits, len(keys), err)
		}
	}
}
