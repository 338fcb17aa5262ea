package operator

import (
	"net/url"
	"testing"

	pb "google.golang.org/protobuf/proto"

	atoll "github.com/atollregistry/atoll/proto"
)

func TestRepairChange(t *testing.T) {
	before := &atoll.Settings{RepairBytesPerSecond: 1, RepairConcurrency: 2}
	for query, want := range map[string]*atoll.Settings{
		"":                      {RepairBytesPerSecond: 1, RepairConcurrency: 2},
		"bytes-per-second=0":    {RepairConcurrency: 2},
		"concurrency=7":         {RepairBytesPerSecond: 1, RepairConcurrency: 7},
		"reencode=true":         {RepairBytesPerSecond: 1, RepairConcurrency: 2, Reencode: true},
		"rebalance-paused=1":    {RepairBytesPerSecond: 1, RepairConcurrency: 2, RebalancePaused: true},
		"bytes-per-second=auto": {RepairBytesPerSecond: 64 << 20, RepairConcurrency: 2},
		"concurrency=-1":        nil,
		"bytes-per-second=1k":   nil,
		"reencode=yes":          nil,
		"rate=1":                nil,
	} {
		values, err := url.ParseQuery(query)
		if err != nil {
			t.Fatal(err)
		}
		change, err := decodeRepairChange(values)
		if err != nil || want == nil {
			if (err == nil) == (want == nil) {
				t.Errorf("%q: %v", query, err)
			}
			continue
		}
		got := pb.Clone(before).(*atoll.Settings)
		change.apply(got)
		if !pb.Equal(got, want) {
			t.Errorf("%q makes of it %v, want %v", query, got, want)
		}
	}
}
