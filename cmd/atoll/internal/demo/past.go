package demo

import (
	"context"
	"hash/crc32"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/opencontainers/go-digest"
	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/gateway/api/contents"
	"github.com/atollregistry/atoll/gateway/api/trends"
	"github.com/atollregistry/atoll/node/access"
	"github.com/atollregistry/atoll/proto"
)

// pastDay is a made-up day: the share of today's size that it began with, and its pulls.
type pastDay struct {
	share float64
	pulls uint64
}

// past has the days of a scope, from today backwards.
type past [trends.DaysKept]pastDay

// pullsToday is the sum of the pulls of a repository's tags.
func pullsToday(repository string) (sum int) {
	for name, times := range pulls {
		if strings.HasPrefix(name, repository+":") {
			sum += times
		}
	}
	return sum
}

// pastOf makes up the days of a repository: it grows with pushes on working days, shrinks a little now and then, and is pulled more
// and more, but seldom on weekends.
func pastOf(repository string, today time.Time) (days past) {
	random := rand.New(rand.NewPCG(uint64(crc32.ChecksumIEEE([]byte(repository))), 0))
	popular := float64(pullsToday(repository))
	share := 1.0
	for ago := range days {
		busy := 1.0
		switch weekday, luck := today.AddDate(0, 0, -ago).Weekday(), random.Float64(); {
		case weekday == time.Saturday || weekday == time.Sunday:
			busy = 0.25
		case luck < 0.3:
			share *= 0.99 - 0.07*random.Float64()
		case luck < 0.33:
			share = min(1, share*1.1)
		}
		days[ago].share = share
		if ago > 0 { // Today has real pulls.
			days[ago].pulls = uint64(popular * busy * (1.3 - 0.008*float64(ago)) * (0.5 + random.Float64()))
		}
	}
	return days
}

// backdate notes the made-up time of a manifest and its tags.
func (f *filler) backdate(repository string, pushed digest.Digest, tags []string) {
	account := "user:" + f.pusher
	if _, isRobot := f.robotSecrets[f.pusher]; isRobot {
		account = "robot:" + f.pusher
	}
	for _, tag := range append([]string{""}, tags...) {
		target := &proto.Target{Digest: pushed.String(), Tag: tag, PushedUnixMs: f.pushedAt.UnixMilli()}
		f.pushes = append(f.pushes, &proto.ImportedRecord{Repository: repository, Target: target, Account: account})
	}
}

// importPast gives everything 90 days of pushes, sizes and pulls, in the way in which the restore of a backup brings them.
func (f *filler) importPast(ctx context.Context) error {
	repositories, err := contents.ListRepositories.Call(ctx, f.operate, contents.ListRepositoriesInput{})
	if err != nil {
		return err
	}
	// The sums weigh each repository by its size. Their own sizes are smaller, since layers are shared.
	sums, weights := map[string]*past{}, map[string]float64{}
	for _, repository := range repositories.Items {
		usage, err := contents.GetUsage.Call(ctx, f.operate, contents.InScope{Name: repository.Name})
		if err != nil {
			return err
		}
		project, _, _ := strings.Cut(repository.Name, "/")
		for _, scope := range []string{repository.Name, project + "/**", "**"} {
			if weights[scope] += float64(usage.Bytes); sums[scope] == nil {
				sums[scope] = &past{}
			}
			for ago, day := range pastOf(repository.Name, f.now) {
				sums[scope][ago].share += day.share * float64(usage.Bytes)
				sums[scope][ago].pulls += day.pulls
			}
		}
	}
	for _, scope := range slices.Sorted(maps.Keys(sums)) {
		if err := f.importDays(ctx, scope, sums[scope], weights[scope]); err != nil {
			return err
		}
	}
	return f.importPart(ctx, &proto.Import{Records: f.pushes})
}

// pullsOfImages divides the pulls of a repository among its images, in the proportions of today's.
func (f *filler) pullsOfImages(repository string, total uint64) (records []*proto.ImportedRecord) {
	for name, times := range pulls {
		if strings.HasPrefix(name, repository+":") {
			records = append(records, &proto.ImportedRecord{
				Repository: repository, Target: &proto.Target{Digest: f.tagged[name].Digest.String(), PushedUnixMs: f.now.UnixMilli()},
				Activity: &proto.Activity{Pulls: total * uint64(times) / uint64(pullsToday(repository)), PulledUnixMs: f.now.UnixMilli()},
			})
		}
	}
	return records
}

// importDays takes days whose shares are parts of a whole.
func (f *filler) importDays(ctx context.Context, scope string, days *past, whole float64) error {
	usage, err := contents.GetUsage.Call(ctx, f.operate, contents.InScope{Name: scope})
	if err != nil {
		return err
	}
	total := &proto.ImportedUsage{Scope: scope, Usage: &proto.Usage{Bytes: usage.Bytes, Pulls: usage.Pulls}}
	part := &proto.Import{Usage: []*proto.ImportedUsage{total}}
	for ago, day := range days {
		total.Usage.Pulls += day.pulls
		part.Days = append(part.Days, &proto.ImportedDay{
			Scope: scope, UnixMs: f.now.AddDate(0, 0, -ago).UnixMilli(),
			Day: &proto.UsageDay{BytesBefore: uint64(day.share / whole * float64(usage.Bytes)), Pulls: day.pulls},
		})
	}
	part.Records = f.pullsOfImages(scope, total.Usage.Pulls)
	return f.importPart(ctx, part)
}

func (f *filler) importPart(ctx context.Context, part *proto.Import) error {
	encoded, err := pb.Marshal(part)
	if err != nil {
		return err
	}
	return f.Operator.Call(ctx, http.MethodPost, "/restore/import", access.ImportedPart{Part: encoded}, nil)
}
