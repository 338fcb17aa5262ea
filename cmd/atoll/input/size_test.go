package input

import (
	"testing"
)

func TestBytesOf(t *testing.T) {
	for text, want := range map[string]int64{
		"0": 0, "1048576": 1 << 20, "64MiB": 64 << 20, "64 MiB": 64 << 20, "1.5TB": 1.5e12, "10GB": 10e9, "7B": 7, "10Gi": 10 << 30, "5G": 5e9, "1.5 M": 1.5e6, "0.5KiB": 512,
		"9223372036854775807": 1<<63 - 1,
	} {
		if got, err := ParseBytes(text); err != nil || got != want {
			t.Errorf("bytesOf(%q) = %d, %v, want %d", text, got, err, want)
		}
	}
	for _, text := range []string{"", "B", "-1", "1.5", "1/2", "1e3", "0x10", "1_000", "MiB", "G", "5i", "5GG", "10 apples", "9223372036854775808", "9000000TiB", "NaN", "Inf"} {
		if got, err := ParseBytes(text); err == nil {
			t.Errorf("bytesOf(%q) = %d, want an error", text, got)
		}
	}
}

func TestBinaryBytes(t *testing.T) {
	for size, want := range map[uint64]string{
		0: "0 B", 999: "999 B", 1000: "1.0 KiB", 1023: "1.0 KiB", 1536: "1.5 KiB", 10 << 10: "10 KiB", 999 << 20: "999 MiB",
		1 << 30: "1.0 GiB", 10 << 40: "10 TiB", 1<<64 - 1: "16 EiB",
	} {
		if got := FormatBytes(size); got != want {
			t.Errorf("binaryBytes(%d) = %q, want %q", size, got, want)
		}
	}
}
