package blobstore

import (
	"testing"
	"time"

	"github.com/atollregistry/atoll/blobstore/layout"
)

func TestGroupsShrinkAsReadersCome(t *testing.T) {
	const near, far = groupTime / 2, 10 * groupTime
	l := layout.Layout{Data: 2, Parity: 1, Cell: 256 << 10}
	for _, test := range []struct {
		readers   int64
		roundTrip time.Duration
		want      int
	}{
		{readers: 1, roundTrip: near, want: maxGroupBytes},
		{readers: 4, roundTrip: near, want: l.StripeBytes()},
		{readers: 4, roundTrip: far, want: maxGroupBytes},
		{readers: 100, roundTrip: far, want: l.StripeBytes()},
	} {
		s := &Store{cfg: DefaultConfig()}
		s.readers.Store(test.readers)
		if got := s.groupBytes(l, test.roundTrip); got != test.want {
			t.Errorf("%d readers with a round trip of %s fetch %d bytes at once, want %d", test.readers, test.roundTrip, got, test.want)
		}
	}
}
