// Package bench measures the speed of registries through the OCI distribution protocol, and the CPU time and memory of their
// processes. It knows nothing of atoll.
//
// A run repeats one workload against one or more registries. It first pushes the blobs and tags that it needs. Registries then
// take turns (A B A B), so that changes on the machine affect all alike. In a turn, each client performs one operation after
// another until the time is up. Operations in progress are finished and count in full.
//
// The client often runs on the same machine as the registry, and must be cheap: content is copied from a few MiB of memory (see
// content), digests are computed outside of measured time, and what is pulled is discarded.
package bench

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"time"
)

// Limits of a Config.
const (
	MinSize       = 1 << 10
	MaxSize       = 16 << 30
	MaxClients    = 1024
	MaxTurns      = 1000
	MaxDuration   = 24 * time.Hour
	MaxTags       = 100_000
	MaxBlobs      = 10_000
	MaxRegistries = 16
	// MaxOperations bounds the operations of a turn, since the time of each is kept (8 bytes).
	MaxOperations = 5_000_000
	// maxPatches bounds the requests of one push.
	maxPatches = 100_000
)

// Config describes a run.
type Config struct {
	// Workload is the name of a workload.
	Workload string
	// Operation, unless nil, is a workload of the caller's own, such as a real client. Workload is then only its name in the
	// report. It returns the bytes of blobs that it moved.
	Operation  func(context.Context, Registry) (moved int64, err error)
	Registries []Registry
	// Size is that of a blob, Chunk that of a PATCH or range, in bytes.
	Size, Chunk int64
	// Clients is the number of operations at once.
	Clients int
	// Duration is the time in which a turn starts operations, and Count their maximum.
	Duration time.Duration
	Count    int
	// WarmUp is the time before each turn whose operations don't count.
	WarmUp time.Duration
	// Timeout is the time after which an operation has failed.
	Timeout time.Duration
	// Turns is the number of turns for each registry.
	Turns int
	// Blobs and Tags are the numbers to push first, for workloads that read or move them.
	Blobs, Tags int
	// Cold reads each blob once a turn, without warm-up. Registries then need a command that empties their caches before a
	// turn, since these contain what was just pushed.
	Cold bool
	// Verify compares pulled with pushed content.
	Verify bool
	// Repository is the prefix of the run's repository.
	Repository string
	TLS        TLS
	// Progress, unless nil, is called after each turn.
	Progress func(registry string, number int, turn Turn)
}

// TLS configures trust.
type TLS struct {
	// CA has trusted authorities as PEM; empty for those of the system.
	CA []byte
	// Insecure accepts any certificate.
	Insecure bool
}

// procFolder is the proc file system.
const procFolder = "/proc"

// repositoryForm matches repository names by the distribution specification.
var repositoryForm = regexp.MustCompile(`^[a-z0-9]+((\.|_|__|-+)[a-z0-9]+)*(/[a-z0-9]+((\.|_|__|-+)[a-z0-9]+)*)*$`)

// validate returns all errors, joined.
func (c *Config) validate(workload Workload) error {
	var wrong []error
	within := func(what string, value, least, most int64) {
		if value < least || value > most {
			wrong = append(wrong, fmt.Errorf("%s: %d is not between %d and %d", what, value, least, most))
		}
	}
	need := func(condition bool, text string) {
		if !condition {
			wrong = append(wrong, errors.New(text))
		}
	}
	within("size", c.Size, MinSize, MaxSize)
	if workload.chunks {
		within("chunk", c.Chunk, 1, c.Size)
		need(workload.pull || c.Chunk*maxPatches >= c.Size, fmt.Sprintf("chunk: a blob would need more than %d requests", maxPatches))
	}
	within("clients", int64(c.Clients), 1, MaxClients)
	within("turns", int64(c.Turns), 1, MaxTurns)
	within("blobs", int64(c.Blobs), 1, MaxBlobs)
	within("tags", int64(c.Tags), 1, MaxTags)
	within("count", int64(c.Count), 1, MaxOperations)
	need(c.Duration > 0 && c.Duration <= MaxDuration && c.WarmUp >= 0 && c.WarmUp <= MaxDuration, fmt.Sprintf("turns and warm-ups last up to %s", MaxDuration))
	need(c.Timeout > 0 && c.Timeout <= MaxDuration, fmt.Sprintf("timeout: the maximum is %s", MaxDuration))
	need(len(c.Repository) <= 200 && repositoryForm.MatchString(c.Repository), fmt.Sprintf("repository: %q is not a repository name", c.Repository))
	need(!c.Cold || workload.cold, fmt.Sprintf("%s can't be cold", workload.Name))
	need(!c.Verify || workload.pull || workload.drawsSizes, fmt.Sprintf("%s pulls no blobs to verify", workload.Name))
	within("registries", int64(len(c.Registries)), 1, MaxRegistries)
	names := map[string]bool{}
	for _, registry := range c.Registries {
		need(registry.Name != "" && !names[registry.Name], fmt.Sprintf("registry %q: names must be unique and not empty", registry.Name))
		names[registry.Name] = true
		need(!c.Cold || !workload.cold || registry.Before != "" || registry.BeforeTurn != nil,
			fmt.Sprintf("registry %s: cold pulls need a command that empties caches before each turn", registry.Name))
		need(!c.Verify || len(registry.Static) == 0, fmt.Sprintf("registry %s: static files can't be verified, since their content is unknown", registry.Name))
		wrong = append(wrong, registry.validate(workload))
	}
	return errors.Join(wrong...)
}

// Run performs a run. It fails if the configuration is invalid, if a preparation fails, or when ctx ends. Failed operations are
// in the report.
func Run(ctx context.Context, config Config) (*Report, error) {
	workload, err := config.workload()
	if err != nil {
		return nil, err
	}
	if err := config.validate(workload); err != nil {
		return nil, err
	}
	var targets []*target
	var works []work
	for _, registry := range config.Registries {
		t, err := newTarget(ctx, &config, registry)
		if err != nil {
			return nil, err
		}
		defer t.client.http.CloseIdleConnections()
		w := workload.work(t)
		if w.prepare != nil {
			if err := w.prepare(ctx); err != nil {
				return nil, fmt.Errorf("prepare registry %s: %w", t.Name, err)
			}
		}
		targets, works = append(targets, t), append(works, w)
	}
	for number := range config.Turns {
		for i, t := range targets {
			turn, err := t.turn(ctx, works[i])
			if err != nil {
				return nil, fmt.Errorf("turn %d of registry %s: %w", number+1, t.Name, err)
			}
			t.report.Turns = append(t.report.Turns, turn)
			if config.Progress != nil {
				config.Progress(t.Name, number+1, turn)
			}
		}
	}
	return newReport(&config, workload, targets), nil
}

// newReport combines the targets' reports.
func newReport(config *Config, workload Workload, targets []*target) *Report {
	report := &Report{
		Workload: workload.Name, Clients: config.Clients, Cold: config.Cold,
		DurationSeconds: config.Duration.Seconds(), WarmUpSeconds: config.WarmUp.Seconds(),
	}
	if workload.Bulk && !workload.drawsSizes {
		report.Size = config.Size
	}
	if workload.chunks {
		report.Chunk = config.Chunk
	}
	for _, t := range targets {
		report.Registries = append(report.Registries, t.report)
	}
	report.summarize()
	return report
}
