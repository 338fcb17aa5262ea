package debug

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net/url"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/node/health/debug"
)

const (
	// partTimeout bounds one part. All are collected at once.
	partTimeout = 20 * time.Second
	// profileSuffix ends the names of the only parts that are not text.
	profileSuffix = ".pprof"
)

// Report describes an archive, and is in it as report.json.
type Report struct {
	File    string    `json:"file"`
	Program string    `json:"program"`
	Time    time.Time `json:"time"`
	Parts   []string  `json:"parts"`
	// Missing says by name why parts are missing or incomplete.
	Missing map[string]string `json:"missing"`
}

func folderName(t time.Time) string { return "atoll-debug-" + t.Format("20060102-150405") }

// write collects the parts into a tar.gz.
func (r *Report) write(ctx context.Context, w io.Writer, parts []part) error {
	contents, faults := make([][]byte, len(parts)), make([]error, len(parts))
	var all sync.WaitGroup
	for i, p := range parts {
		all.Go(func() { contents[i], faults[i] = p.collect(ctx) })
	}
	if all.Wait(); ctx.Err() != nil {
		return ctx.Err()
	}
	packed := gzip.NewWriter(w)
	archive := tar.NewWriter(packed)
	r.Missing = map[string]string{}
	for i, p := range parts {
		if faults[i] != nil {
			r.Missing[p.name] = reason(faults[i])
		}
		if len(contents[i]) == 0 {
			continue
		}
		if err := r.add(archive, p.name, contents[i]); err != nil {
			return err
		}
	}
	if len(r.Parts) == 0 {
		return fmt.Errorf("nothing could be collected: %w", faults[len(faults)-1])
	}
	var own bytes.Buffer
	if err := cli.PrintJSON(&own, r); err != nil {
		return err
	}
	return errors.Join(r.add(archive, "report.json", own.Bytes()), archive.Close(), packed.Close())
}

// add is the only way into the archive.
func (r *Report) add(archive *tar.Writer, name string, content []byte) error {
	if !strings.HasSuffix(name, profileSuffix) {
		content = debug.HideSecrets(content)
	}
	r.Parts = append(r.Parts, name)
	header := &tar.Header{Name: folderName(r.Time) + "/" + name, Mode: 0o600, Size: int64(len(content)), ModTime: r.Time.Truncate(time.Second)}
	if err := archive.WriteHeader(header); err != nil {
		return err
	}
	_, err := archive.Write(content)
	return err
}

// collect returns in time, even if a disk hangs.
func (p part) collect(ctx context.Context) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, partTimeout+p.takes)
	defer cancel()
	var content bytes.Buffer
	done := make(chan error, 1)
	go func() { done <- p.get(ctx, &content) }() // ends with ctx, or with the process
	select {
	case err := <-done:
		return content.Bytes(), err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// reason has the same words for all parts that are missing for the same reason.
func reason(err error) string {
	_, asked := errors.AsType[*url.Error](err)
	switch {
	case asked && (errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, fs.ErrNotExist)):
		return "the node is not running"
	case errors.Is(err, context.DeadlineExceeded):
		return "no answer in " + partTimeout.String()
	}
	return cli.OneLine(string(debug.HideSecrets([]byte(err.Error()))))
}

func (r *Report) print(w io.Writer) error {
	names := map[string][]string{}
	for _, name := range slices.Sorted(maps.Keys(r.Missing)) {
		names[r.Missing[name]] = append(names[r.Missing[name]], name)
	}
	for _, why := range slices.Sorted(maps.Keys(names)) {
		fmt.Fprintf(w, "%s\n  missing: %s\n", why, strings.Join(names[why], ", "))
	}
	if !slices.ContainsFunc(r.Parts, func(name string) bool { return strings.HasPrefix(name, "logs/") || strings.HasSuffix(name, "/log.txt") }) {
		fmt.Fprintln(w, "found no log: add one with --log FILE")
	}
	_, err := fmt.Fprintf(w, "wrote %s with %s; it names hosts, repositories and accounts, so look at it before you publish it\n", r.File, cli.Count(len(r.Parts), "file"))
	return err
}
