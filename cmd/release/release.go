package main

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// release is one run. All that it writes follows from the commit, so two runs make the same bytes.
type release struct {
	out, maintainer    string
	platforms, formats []string
	gzipLevel          int
	progress           io.Writer

	// fips asks for a second build. While that is packed, flavor is fipsFlavor.
	fips   bool
	flavor string
	// registry is empty unless the release is published. Without a key, it is signed keyless.
	registry, key, github string

	// top is the repository's folder, work a temporary one.
	top, work string
	// native is the program for this machine.
	native string
	// buildFlags give the program a version that is not its commit's.
	buildFlags []string

	version, commit string
	// time is the commit's, and that of every file.
	time time.Time

	// made is written to out when it is complete.
	made tree
}

func (r *release) make(ctx context.Context) (err error) {
	if err := os.MkdirAll(r.out, 0o755); err != nil {
		return fmt.Errorf("-out: %w", err)
	}
	if there, _ := os.ReadDir(r.out); len(there) > 0 { // writing reports a folder that can't be used
		return fmt.Errorf("%s has files already: delete it, or name another folder with -out", r.out)
	}
	if r.work, err = os.MkdirTemp("", "atoll-release-"); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(r.work)) }()
	if err := r.identify(ctx); err != nil {
		return err
	}
	if err := r.pack(ctx); err != nil {
		return err
	}
	var sums []byte
	for name, content := range r.made.sorted() {
		sums = fmt.Appendf(sums, "%x  %s\n", sha256.Sum256(content), name)
	}
	r.made[sumsFile] = sums
	if err := r.made.write(r.out); err != nil {
		return err
	}
	for name, content := range r.made.sorted() {
		fmt.Fprintf(r.progress, "%5.1f MB  %s\n", float64(len(content))/1e6, filepath.Join(r.out, name))
	}
	return nil
}

// pack fills made.
func (r *release) pack(ctx context.Context) error {
	r.made = tree{}
	common, err := r.commonFiles(ctx)
	if err != nil {
		return err
	}
	modules, err := r.linkedModules(ctx)
	if err != nil {
		return err
	}
	if common[noticesFile], err = notices(modules); err != nil {
		return err
	}
	r.addSBOM(modules)
	if err := r.addPrograms(ctx, common); err != nil {
		return err
	}
	if r.fips {
		second := *r
		second.flavor = fipsFlavor
		if err := second.addPrograms(ctx, common); err != nil {
			return err
		}
	}
	if r.wants("chart") {
		return r.addChart()
	}
	return nil
}

// addPrograms adds the archives, packages and images of one flavor.
func (r *release) addPrograms(ctx context.Context, common tree) error {
	var images []image
	for _, platform := range r.platforms {
		system, arch, _ := strings.Cut(platform, "/")
		if system != "linux" && (!r.wants("archive") || r.flavor == fipsFlavor) {
			continue
		}
		program, err := r.program(ctx, platform)
		if err != nil {
			return err
		}
		if r.wants("archive") {
			r.addArchive(system, arch, program, common)
		}
		if system != "linux" {
			continue
		}
		if err := r.addPackages(ctx, arch, common.with("atoll", program)); err != nil {
			return err
		}
		if r.wants("image") {
			images = append(images, r.newImage(arch, program, common))
		}
	}
	if len(images) > 0 {
		r.addImages(images)
	}
	return nil
}

func (r *release) wants(format string) bool { return slices.Contains(r.formats, format) }

// name returns that of a file of the release, like atoll_1.2.0_amd64.deb.
func (r *release) name(end string) string { return "atoll" + r.flavor + "_" + r.version + "_" + end }
