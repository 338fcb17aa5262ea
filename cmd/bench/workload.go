package bench

import (
	"context"
	"fmt"
	"slices"

	"golang.org/x/sync/errgroup"
)

// Workload is a kind of operation to repeat.
type Workload struct {
	Name string
	// Summary describes an operation.
	Summary string
	// Bulk means that results are per GB, not per operation.
	Bulk bool
	// pull means that it only reads blobs, so that static files will do.
	pull bool
	// cold means that it supports Config.Cold.
	cold bool
	// chunks means that it uses Config.Chunk.
	chunks bool
	// drawsSizes means that it pulls blobs of its own sizes, not of Config.Size.
	drawsSizes bool
	// work prepares it for one registry.
	work func(*target) work
}

// work is a workload for one registry. Prepare and heat may be nil.
type work struct {
	// prepare pushes what operations need, once, before the first turn.
	prepare func(ctx context.Context) error
	// heat runs before each turn, after the user's command.
	heat func(ctx context.Context) error
	// operation performs the n-th operation, and returns the bytes of blobs that it moved. Clients call it concurrently.
	operation func(ctx context.Context, n uint64) (moved int64, err error)
	// alone means that one operation occupies all clients.
	alone bool
	// most bounds the operations of a turn; 0 for no further bound.
	most int
	// once means that a turn has all these operations however long they take, and no warm-up.
	once bool
}

// Workloads returns all workloads.
func Workloads() []Workload {
	return []Workload{
		{Name: "push-stream", Summary: "push a blob as docker does: POST, PATCH without a length, PUT", Bulk: true, work: pushStream},
		{Name: "push-put", Summary: "push a blob by POST and one PUT", Bulk: true, work: pushPut},
		{Name: "push-chunked", Summary: "push a blob by POST, a PATCH for each chunk of --chunk bytes, PUT", Bulk: true, chunks: true, work: pushChunked},
		{Name: "pull", Summary: "GET a blob that every node has read before or, with --cold, none has", Bulk: true, pull: true, cold: true, work: pull},
		{Name: "pull-first", Summary: "push --blobs new blobs before each turn, then GET each 12 times", Bulk: true, pull: true, work: pullFirst},
		{Name: "pull-herd", Summary: "GET one blob by all clients at once, until the last has it", Bulk: true, pull: true, cold: true, work: pullHerd},
		{Name: "pull-range", Summary: "GET --chunk bytes from a random place of a blob", Bulk: true, pull: true, chunks: true, work: pullRange},
		{
			Name: "replay", Summary: "GET manifests and --blobs layers as in published traces: 10 MB on average, not --size",
			Bulk: true, drawsSizes: true, work: replay,
		},
		{Name: "head-tag", Summary: "HEAD a manifest by its tag", work: headTag},
		{Name: "get-tag", Summary: "GET a manifest by its tag", work: getTag},
		{Name: "put-tag", Summary: "PUT a new manifest to an existing tag", work: putTag},
		{Name: "list-tags", Summary: "GET the list of tags, all pages", work: listTags},
		{Name: "image", Summary: "push an image of 3 new layers of 16 KiB, as docker does", work: pushImages},
	}
}

// workload returns the workload of the run.
func (c *Config) workload() (Workload, error) {
	if c.Operation == nil {
		return find(c.Workload)
	}
	return Workload{Name: c.Workload, work: func(t *target) work {
		return work{operation: func(ctx context.Context, _ uint64) (int64, error) { return c.Operation(ctx, t.Registry) }}
	}}, nil
}

// find returns the workload of a name.
func find(name string) (Workload, error) {
	all := Workloads()
	i := slices.IndexFunc(all, func(w Workload) bool { return w.Name == name })
	if i < 0 {
		return Workload{}, fmt.Errorf("unknown workload %q", name)
	}
	return all[i], nil
}

// each calls do for 0 to n-1, Config.Clients at a time, until the first error.
func (t *target) each(ctx context.Context, n int, do func(ctx context.Context, i int) error) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(t.config.Clients)
	for i := range n {
		if ctx.Err() != nil {
			break
		}
		group.Go(func() error {
			ctx, cancel := context.WithTimeout(ctx, t.config.Timeout)
			defer cancel()
			return do(ctx, i)
		})
	}
	return group.Wait()
}
