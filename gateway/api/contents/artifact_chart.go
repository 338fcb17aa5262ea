package contents

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/metadata/artifact"
)

const (
	// maxChartBytes bounds what is unpacked of a chart, and maxChartEntries its files.
	maxChartBytes   = 64 << 20
	maxChartEntries = 10_000
)

func (u *unpacker) readChart(ctx context.Context) {
	u.unpack(ctx, "Chart.yaml", u.manifest.Config.Digest, maxConfigBytes, func(content []byte) (err error) {
		u.Chart, err = parseChart(content)
		return err
	})
	if i := slices.IndexFunc(u.manifest.Layers, artifact.Descriptor.IsChart); i >= 0 {
		u.unpack(ctx, "the chart's archive", u.manifest.Layers[i].Digest, maxPackedBytes, func(content []byte) error { return u.readChartArchive(ctx, content) })
	}
}

// readChartArchive takes the README and the values from a chart, and not those of the charts inside it.
func (a *Artifact) readChartArchive(ctx context.Context, packed []byte) error {
	unzipped, err := gzip.NewReader(bytes.NewReader(packed))
	if err != nil {
		return err
	}
	archive := tar.NewReader(&boundedReader{ctx, unzipped, maxChartBytes})
	wanted := map[string]*string{"readme.md": &a.Readme, "values.yaml": &a.Values}
	for entries := 0; len(wanted) > 0; entries++ {
		header, err := archive.Next()
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return err
		case entries == maxChartEntries:
			return fmt.Errorf("it has more than %d files: download it", maxChartEntries)
		}
		_, name, _ := strings.Cut(strings.TrimPrefix(header.Name, "./"), "/")
		into := wanted[strings.ToLower(name)]
		if into == nil || header.Typeflag != tar.TypeReg {
			continue
		}
		delete(wanted, strings.ToLower(name))
		content, err := io.ReadAll(io.LimitReader(archive, maxTextBytes))
		if err != nil {
			return err
		}
		if *into = string(content); header.Size > maxTextBytes {
			a.Problems = append(a.Problems, fmt.Sprintf("%s has %d bytes, and only the first %d are shown: download the chart for the rest", name, header.Size, maxTextBytes))
		}
	}
	return nil
}

// boundedReader fails once its context has ended, or so many bytes were read.
type boundedReader struct {
	ctx  context.Context
	from io.Reader
	left int
}

// Read implements io.Reader.
func (r *boundedReader) Read(p []byte) (int, error) {
	if err := r.ctx.Err(); err != nil {
		return 0, err
	}
	if r.left <= 0 {
		return 0, fmt.Errorf("it unpacks to more than %d bytes: download it", maxChartBytes)
	}
	n, err := r.from.Read(p)
	r.left -= n
	return n, err
}
