package packed

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// awkwardText joins digests, parts of digests, and the bytes that are next to their digits.
func awkwardText(random *rand.Rand) []byte {
	const neighbours = "\x00\x01\x02/09:A`afg\xff"
	text := []byte("a")[:random.IntN(2)]
	for range random.IntN(3) {
		text = append(text, digestPrefix[:len(digestPrefix)-random.IntN(8)/7]...)
		digits := "09af"[random.IntN(4):][:1] + strings.Repeat("0f"[random.IntN(2):][:1], digestDigits-1)
		text = append(text, digits[:[]int{0, 1, 2, 63, 64, 64}[random.IntN(6)]]...)
		for range random.IntN(3) {
			text = append(text, neighbours[random.IntN(len(neighbours))])
		}
	}
	return text
}

func checkPair(t *testing.T, a, b []byte) {
	t.Helper()
	if bytes.Compare(Key(a), Key(b)) != bytes.Compare(a, b) {
		t.Fatalf("%q and %q change their order", a, b)
	}
	if back, err := new(Unpacker).Key(Key(a)); err != nil || !bytes.Equal(back, a) {
		t.Fatalf("key %q comes back as %q (%v)", a, back, err)
	}
	if back, err := new(Unpacker).Value(Value(a)); err != nil || !bytes.Equal(back, a) {
		t.Fatalf("value %q comes back as %q (%v)", a, back, err)
	}
}

func TestKeysKeepTheirOrder(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 0))
	texts := make([][]byte, 30_000)
	for i := range texts {
		texts[i] = awkwardText(random)
	}
	slices.SortFunc(texts, bytes.Compare)
	for i := range len(texts) - 1 {
		checkPair(t, texts[i], texts[i+1])
	}
}

func FuzzPacking(f *testing.F) {
	random := rand.New(rand.NewPCG(2, 0))
	for range 50 {
		f.Add(awkwardText(random), Value(awkwardText(random)))
	}
	f.Fuzz(func(t *testing.T, a, b []byte) {
		checkPair(t, a, b)
		if key, err := new(Unpacker).Key(b); err == nil && !bytes.Equal(Key(key), b) {
			t.Errorf("%q is a second form of %q", b, key)
		}
		_, _ = new(Unpacker).Value(b) // It must not panic.
	})
}

// TestStoredFormsStay pins what databases contain.
func TestStoredFormsStay(t *testing.T) {
	digest := "sha256:" + strings.Repeat("41", 32)
	if got := string(Key([]byte("app\x00" + digest + "\x00v1"))); got != "app\x00sha256:"+strings.Repeat("A", 32)+"\x01\x00v1" {
		t.Errorf("the key is %q", got)
	}
	if sum := fmt.Sprintf("%x", sha256.Sum256(dictionary.Bytes())); sum != "a008f33f32884c9e9554ec4299170c04deb6e0893c1ad7cba2ac8301abc67245" {
		t.Errorf("the dictionary has changed to %s", sum)
	}
	manifest := `{"schemaVersion":2,"mediaType":"application/vnd.oci.image.manifest.v1+json","config":{"digest":"` + digest + `"}}`
	if got, err := new(Unpacker).Value([]byte("\x01\x8b\x011\v\x15\x00G>s\x00\x00An\x01\x00\x18AAA\x01\"}}")); err != nil || string(got) != manifest {
		t.Errorf("the value is %q (%v), and would now be stored as %+q", got, err, Value([]byte(manifest)))
	}
}
