package copies

import (
	"bytes"
	"errors"
	"testing"

	"github.com/atollregistry/atoll/gateway/oci/reference"
)

func TestADamagedDownloadIsNeverWhole(t *testing.T) {
	for _, size := range []int{0, 1, 64<<10 - 1, 64 << 10, 128<<10 - 1, 1 << 20} {
		content := bytes.Repeat([]byte("0123456"), size)[:size]
		digest := reference.DigestOf("sha256", content)
		var got bytes.Buffer
		if err := copyVerified(&got, bytes.NewReader(content), digest); err != nil || !bytes.Equal(got.Bytes(), content) {
			t.Errorf("%d of %d bytes: %v", got.Len(), size, err)
		}
		if got.Reset(); size == 0 {
			continue
		}
		content[0]++
		if err := copyVerified(&got, bytes.NewReader(content), digest); !errors.Is(err, errDamaged) || got.Len() >= size {
			t.Errorf("%d of %d damaged bytes: %v", got.Len(), size, err)
		}
	}
}
