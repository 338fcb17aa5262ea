package metadata

import (
	"errors"
	"testing"
	"time"

	"github.com/atollregistry/atoll/proto"
)

func TestSourceUseMakesNoImageOlder(t *testing.T) {
	t.Parallel()
	k, ctx := openKeeper(t, historyLevel), t.Context()
	ago := func(days time.Duration) int64 { return k.now().Add(-days * day).UnixMilli() }
	put := func(name string, pushed, pulled int64) error {
		return k.PutManifest(ctx, &proto.PutManifest{Repository: "app", Manifest: manifestOf(name), SourceUse: &proto.SourceUse{PushedUnixMs: pushed, PulledUnixMs: pulled}})
	}
	times := func(name string, pushed, pulled int64) [2]int64 {
		noError(t, put(name, pushed, pulled))
		use, err := k.SourceUse(ctx, "app", digestOf(name))
		noError(t, err)
		return [2]int64{use.GetPushedUnixMs(), use.GetPulledUnixMs()}
	}
	expect(t, "it is refused below the level", errors.Is(put("imported", ago(9), 0), ErrLevel), true)
	noError(t, k.PutManifest(ctx, &proto.PutManifest{Repository: "app", Manifest: manifestOf("own")}))
	raiseTo(t, k.Store, SourceUseLevel)

	expect(t, "a new image", times("imported", ago(90), ago(30)), [2]int64{ago(90), ago(30)})
	expect(t, "earlier times", times("imported", ago(99), -1), [2]int64{ago(90), ago(30)})
	expect(t, "a clock that is ahead", times("imported", ago(80), ago(-5)), [2]int64{ago(80), ago(0)})
	expect(t, "an image that was pushed here", times("own", ago(90), ago(30)), [2]int64{0, ago(30)})

	noError(t, k.DeleteManifest(ctx, "app", digestOf("imported"), nil))
	noError(t, k.PutManifest(ctx, &proto.PutManifest{Repository: "app", Manifest: manifestOf("imported")}))
	expect(t, "an image that was deleted, and then pushed here", times("imported", ago(90), 0)[0], 0)
}

func TestBackupWithSourceUseIsRestoredBelowItsLevel(t *testing.T) {
	t.Parallel()
	k, ctx := openKeeper(t, ServedLevel), t.Context()
	noError(t, k.PutManifest(ctx, &proto.PutManifest{Repository: "app", Manifest: manifestOf("imported")}))
	noError(t, k.Import(ctx, &proto.Import{Records: []*proto.ImportedRecord{{
		Repository: "app", Target: &proto.Target{Digest: digestOf("imported"), PushedUnixMs: 2000}, Activity: &proto.Activity{Pulls: 7, SourcePushedUnixMs: 1000},
	}}}))
	pulls, err := k.Pulls(ctx, "app", digestOf("imported"))
	noError(t, err)
	expect(t, "its pulls", pulls[digestOf("imported")].Count, 7)
}
