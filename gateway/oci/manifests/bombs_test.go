package manifests

import (
	"fmt"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/gateway/gatewaytest"
)

// Limits on parsing one manifest: memory in use at a time, and bytes allocated in all, which burden the collector.
const (
	maxParseHeld      = 48 << 20
	maxParseAllocated = 128 << 20
)

// TestManifestBombs: the largest manifests, built to be expensive, are parsed or refused in bounded time and memory.
func TestManifestBombs(t *testing.T) {
	needtest.Slow(t, "parses 4 MiB many times; TestParseManifestRefuses has the limits")
	const room = MaxBytes - 400
	fill := func(piece string) string { return strings.TrimSuffix(strings.Repeat(piece, room/len(piece)), ",") }
	names := func(value string) string {
		var b strings.Builder
		for i := 0; b.Len() < room-20; i++ {
			fmt.Fprintf(&b, `"%s":%s,`, strconv.FormatInt(int64(i), 36), value)
		}
		return strings.TrimSuffix(b.String(), ",")
	}
	for name, content := range map[string]string{
		"arrays in arrays":       strings.Repeat("[", MaxBytes/2) + strings.Repeat("]", MaxBytes/2),
		"objects in objects":     strings.Repeat(`{"a":`, MaxBytes/6) + "0" + strings.Repeat("}", MaxBytes/6),
		"arrays in a field":      imageJSON(`,"x":` + strings.Repeat("[", 5000) + strings.Repeat("]", 5000)),
		"many names":             imageJSON(`,"x":{` + names("0") + `}`),
		"many annotations":       imageJSON(`,"annotations":{` + names(`""`) + `}`),
		"many objects":           imageJSON(`,"x":[` + fill("{},") + `]`),
		"many layers of nothing": imageJSON(`,"layers":[` + fill("{},") + `]`),
		"many layers":            imageJSON(`,"layers":[` + fill(descriptorJSON("a", digestB)+",") + `]`),
		"many numbers":           imageJSON(`,"x":[` + fill("1,") + `]`),
		"one number":             imageJSON(`,"x":` + strings.Repeat("9", room)),
		"a large exponent":       imageJSON(`,"x":1e999999999`),
		"one text":               imageJSON(`,"x":"` + fill("a") + `"`),
		"escapes":                imageJSON(`,"x":"` + fill(`\u0000`) + `"`),
		"lone surrogates":        imageJSON(`,"x":"` + fill(`\ud800`) + `"`),
	} {
		bytes := []byte(content)
		var before, after runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&before)
		began := time.Now()
		manifest, err := Parse(bytes, OCIManifestType)
		took := time.Since(began)
		runtime.ReadMemStats(&after)
		allocated := after.TotalAlloc - before.TotalAlloc
		runtime.GC()
		runtime.ReadMemStats(&after)
		held := int64(after.HeapAlloc) - int64(before.HeapAlloc)
		runtime.KeepAlive(manifest)
		t.Logf("%s: %d bytes, %s, %d MiB allocated, %d MiB held, error %v", name, len(bytes), took.Round(time.Millisecond), allocated>>20, held>>20, clip(fmt.Sprint(err)))
		if took > gatewaytest.Patience {
			t.Errorf("%s: took %s", name, took)
		}
		if allocated > maxParseAllocated || held > maxParseHeld {
			t.Errorf("%s: %d MiB were allocated, %d MiB are held", name, allocated>>20, held>>20)
		}
	}
}
