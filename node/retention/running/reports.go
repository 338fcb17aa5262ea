// Package running takes the lists of images that sites run, and says whether those could start again. DESIGN.md has the design.
package running

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/rs/zerolog"
	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/consensus/util/brief"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/contents"
	"github.com/atollregistry/atoll/gateway/api/running"
	"github.com/atollregistry/atoll/gateway/upstream"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/node/health/scrape"
	"github.com/atollregistry/atoll/proto"
)

const (
	defaultSilence = 24 * time.Hour
	// These bound the reporters of one account, and their lists together.
	maxAccountReporters = 5000
	maxAccountBytes     = 256 << 20
	// maxNamed bounds the names in one warning or note.
	maxNamed = 5
)

// Keeper serves the routes of package running.
type Keeper struct {
	Store     *metadata.Store
	Upstreams *upstream.Upstreams
	Refuser   contents.Refuser
	Now       func() time.Time
	Log       zerolog.Logger

	api *api.API
}

// Register adds the routes to the API.
func (k *Keeper) Register(g api.Group) {
	k.api = g.API
	running.Report.HandlePointer(g, k.report)
	running.ListReporters.Handle(g, k.listReporters)
	running.RemoveReporter.Handle(g, k.removeReporter)
	running.List.Handle(g, k.list)
}

// manages reports whether the caller may see, replace and remove a reporter.
func (k *Keeper) manages(ctx context.Context, reporter *proto.Reporter) bool {
	who := api.CallerOf(ctx)
	return k.api.Open() || k.api.Operates(ctx) || who.Presented && reporter.GetAccount() == who.Name()
}

func (k *Keeper) report(ctx context.Context, in *running.ReportInput) (*running.Reported, error) {
	if err := k.Store.CatchUp(ctx); err != nil {
		return nil, err
	}
	if k.Store.IsPrimary() && k.Store.UnfinishedRestore() != nil { // The images that are not back yet would drop off the list.
		return nil, &api.Error{Status: http.StatusServiceUnavailable, Code: "unavailable",
			Message: "a restore is unfinished, so the report was not taken and the last one still counts: report again afterwards"}
	}
	old := k.Store.LocalReporter(in.Name)
	if old != nil && !k.manages(ctx, old) {
		return nil, api.Denied("the reporter %s belongs to another account: choose another name, or have an operator remove it", in.Name)
	}
	if strings.TrimSpace(in.Body.Lines) == "" && !in.Body.AllowEmpty {
		return nil, api.Invalid("the report names no image, so nothing was changed: if nothing runs there, confirm this with --allow-empty")
	}
	resolved, err := k.resolve(metadata.WithBarrier(ctx), in.Name, in.Body.Lines)
	if err != nil {
		return nil, err
	}
	list := slices.Collect(maps.Values(resolved.images))
	next := &proto.Reporter{
		Name: in.Name, Account: cmp.Or(old.GetAccount(), api.CallerOf(ctx).Name()), ReportedUnixMs: k.Now().UnixMilli(),
		SilentAfterMs: cmp.Or(1000*in.Body.SilentAfterSeconds, old.GetSilentAfterMs(), defaultSilence.Milliseconds()),
		Images:        uint32(len(list)), Denied: uint32(len(resolved.denied)),
	}
	answer := &running.Reported{Reporter: k.show(next), Warnings: resolved.warnings()}
	for _, image := range list {
		next.Bytes += uint64(pb.Size(image))
		if isElsewhere(image.GetRepository()) {
			answer.Elsewhere++
		}
	}
	if err := k.checkShare(next); err != nil {
		return nil, err
	}
	// A client that hangs up must not leave both lists in the state.
	answer.Added, answer.Removed, err = k.Store.ReportRunning(context.WithoutCancel(ctx), old, next, list)
	if err == nil && old != nil && answer.Added+answer.Removed == 0 {
		api.SettleAudit(ctx)
	} else {
		api.Record(ctx, in.Name, fmt.Sprintf("%d images added, %d removed", answer.Added, answer.Removed), err)
	}
	if errors.Is(err, metadata.ErrChanged) {
		err = fmt.Errorf("%w: another report under this name came at the same time, so give each site its own, and report again", err)
	}
	return answer, err
}

// checkShare refuses a reporter with which its account would have too much.
func (k *Keeper) checkShare(next *proto.Reporter) error {
	count, size := 1, next.GetBytes()
	for _, other := range k.Store.LocalReporters() {
		if other.GetAccount() == next.GetAccount() && other.GetName() != next.GetName() {
			count++
			size += other.GetBytes()
		}
	}
	if count > maxAccountReporters || size > maxAccountBytes {
		return api.Denied("%s would have more than %d reporters or %s of reports, so nothing was changed: remove some with 'atoll running reporter remove'",
			next.GetAccount(), maxAccountReporters, policy.FormatBytes(maxAccountBytes))
	}
	return nil
}

func (k *Keeper) show(reporter *proto.Reporter) running.Reporter {
	return running.Reporter{
		Name: reporter.GetName(), Account: reporter.GetAccount(), Reported: api.OptionalTime(reporter.GetReportedUnixMs()),
		Silent: k.Now().UnixMilli()-reporter.GetReportedUnixMs() > reporter.GetSilentAfterMs(),
		Images: int(reporter.GetImages()), Denied: int(reporter.GetDenied()),
	}
}

func (k *Keeper) listReporters(ctx context.Context, page *api.Page) (api.List[running.Reporter], error) {
	if err := k.Store.CatchUpForNames(ctx); err != nil {
		return api.List[running.Reporter]{}, err
	}
	managed := slices.DeleteFunc(slices.Clone(k.Store.LocalReporters()), func(r *proto.Reporter) bool { return !k.manages(ctx, r) })
	return api.PageOf(*page, managed, (*proto.Reporter).GetName, func(r *proto.Reporter) (running.Reporter, error) { return k.show(r), nil })
}

func unknownReporter(name string) error {
	return &api.Error{Status: http.StatusNotFound, Code: "reporter_unknown", Message: "you have no reporter " + name + ": 'atoll running reporter list' shows yours"}
}

func (k *Keeper) removeReporter(ctx context.Context, in *running.OfReporter) (running.Reporter, error) {
	if err := k.Store.CatchUp(ctx); err != nil {
		return running.Reporter{}, err
	}
	old := k.Store.LocalReporter(in.Name)
	if old == nil || !k.manages(ctx, old) {
		return running.Reporter{}, unknownReporter(in.Name)
	}
	err := k.Store.DeleteReporter(context.WithoutCancel(ctx), old)
	api.Record(ctx, in.Name, "", err)
	return k.show(old), err
}

// doubtful returns the names of the reporters that are silent, and of those with images that they may not pull.
func (k *Keeper) doubtful() (silent, denied []string) {
	for _, reporter := range k.Store.LocalReporters() {
		if k.show(reporter).Silent && k.Store.IsPrimary() { // A standby may only be behind.
			silent = append(silent, reporter.GetName())
		}
		if reporter.GetDenied() > 0 {
			denied = append(denied, reporter.GetName())
		}
	}
	return silent, denied
}

// Notes returns the lines for the status. They are no problems, since clients are served all the same.
func (k *Keeper) Notes() (notes []string) {
	silent, denied := k.doubtful()
	if len(silent) > 0 {
		notes = append(notes, "these reporters are silent, so what they have started since is not held: "+brief.Join(silent, maxNamed, ", ")+
			"; mend them, or use 'atoll running reporter remove' (docs/running.md#when-something-fails)")
	}
	if len(denied) > 0 {
		notes = append(notes, "these reporters run images that they may not pull, which are not held: "+brief.Join(denied, maxNamed, ", ")+
			"; give them the permission report there (docs/running.md#let-sites-report)")
	}
	return notes
}

// Scrape exports the metrics.
func (k *Keeper) Scrape(out scrape.Output) {
	silent, _ := k.doubtful()
	out.Gauge("atoll_reporters", "Reporters of running images.").Set(float64(len(k.Store.LocalReporters())))
	out.Gauge("atoll_reporters_silent", "Reporters whose next report is overdue.").Set(float64(len(silent)))
}
