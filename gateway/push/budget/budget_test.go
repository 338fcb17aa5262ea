package budget

import (
	"bytes"
	"context"
	"errors"
	"io"
	"testing"

	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/gateway/limit"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

const mib = 1 << 20

// disks have 400 MiB, of which the last 40 cost history. The project ci has a quota of 20 MiB.
type disks struct{ used, recorded, abandoned uint64 }

func (d *disks) LocalPolicy() *policy.Compiled {
	ci := policy.CompileProject(&proto.Project{Name: "ci", QuotaBytes: 20 * mib})
	return new(policy.Compiled).WithProjects(policy.Projects{}.With(ci))
}

func (d *disks) CheckBlobSize(context.Context, string, uint64) error { return metadata.ErrQuota }
func (d *disks) Pushable() uint64                                    { return 400*mib - d.used }

func (d *disks) PushableBeside(uint64) (all, beforeEviction uint64) {
	return d.Pushable(), max(d.Pushable(), 40*mib) - 40*mib
}

func (d *disks) UploadBytes(_ context.Context, scope string) (map[string]uint64, error) {
	return map[string]uint64{scope: d.recorded + d.abandoned}, nil
}

func (d *disks) CancelAbandonedUploads(context.Context, string) (uint64, error) {
	freed := d.abandoned
	d.used -= freed
	d.abandoned = 0
	return freed, nil
}

func (d *disks) Write(p []byte) (int, error) {
	d.used += uint64(len(p))
	return len(p), nil
}

func TestUploadsEndAtTheirBudget(t *testing.T) {
	content := make([]byte, 30*mib)
	for _, test := range []struct {
		name, repository string
		disks            disks
		size, announced  uint64
		recorded         bool
		wantMiB          uint64
		want             error
	}{
		{name: "announced as too large", repository: "ci/app", size: 30 * mib, announced: 30 * mib, want: metadata.ErrQuota},
		{name: "grows too large", repository: "ci/app", size: 30 * mib, wantMiB: 20, want: metadata.ErrQuota},
		{name: "many running ones", repository: "ci/app", size: 8 * mib, wantMiB: 180, want: limit.ErrClientBusy},
		{name: "many on record", repository: "ci/app", size: 8 * mib, recorded: true, wantMiB: 180, want: limit.ErrClientBusy},
		{name: "abandoned ones give way", repository: "ci/app", disks: disks{used: 170 * mib, abandoned: 170 * mib}, size: 8 * mib, wantMiB: 180, want: limit.ErrClientBusy},
		{name: "the quota on full disks", repository: "ci/app", disks: disks{used: 360 * mib}, size: 8 * mib, wantMiB: 20, want: limit.ErrClientBusy},
		{name: "no quota", repository: "free/app", size: 30 * mib, wantMiB: 300, want: layout.ErrNoSpace},
	} {
		d := &test.disks
		b := New(d, d)
		var accepted uint64
		var err error
		for err == nil && accepted < 400*mib {
			meter := b.Meter(t.Context(), test.repository, 0, test.announced, bytes.NewReader(content[:test.size]))
			var n int64
			n, err = io.Copy(d, meter)
			accepted += uint64(n)
			if test.recorded {
				d.recorded += uint64(n)
				meter.Close()
			}
		}
		if accepted/mib != test.wantMiB || !errors.Is(err, test.want) || !errors.Is(err, ErrExceeded) {
			t.Errorf("%s: after %d bytes: %v", test.name, accepted, err)
		}
	}
}
