// Command release makes all files of a release: packages, archives, the image, the Helm chart, an SBOM, and their checksums. That
// needs only Go, on Linux. With -publish, it also signs them with cosign, and uploads them.
package main

import (
	"compress/gzip"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/mail"
	"os"
	"os/signal"
	"runtime"
	"slices"
	"strings"
	"syscall"
)

const (
	allPlatforms = "linux/amd64,linux/arm64,darwin/amd64,darwin/arm64,windows/amd64"
	allFormats   = "deb,rpm,archive,image,chart"
	// noMaintainer has the form that Debian asks for, and an address that can be nobody's.
	noMaintainer = "Unknown <unknown@atoll.invalid>"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, os.Args[1:], os.Stderr)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "release:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string, progress io.Writer) (err error) {
	r := &release{progress: progress}
	flags := flag.NewFlagSet("go run ./cmd/release", flag.ExitOnError)
	flags.StringVar(&r.out, "out", "dist", "`folder` for the files; it must be new or empty")
	flags.StringVar(&r.version, "version", "", "`version` of the program and the files (default: the commit's tag, or its time and id)")
	flags.StringVar(&r.native, "program", "", "`file` of atoll for this machine, if it is built already")
	flags.StringVar(&r.maintainer, "maintainer", noMaintainer, "name and `address` of who answers for the packages")
	flags.IntVar(&r.gzipLevel, "gzip", 6, "`level` of compression, from 0 for a quick try to 9")
	flags.StringVar(&r.registry, "publish", "", "sign the release, and push image and chart below this `place`, such as ghcr.io/team; needs both formats")
	flags.StringVar(&r.key, "key", "", "cosign's `key` for -publish, with its password in COSIGN_PASSWORD (default: sign keyless)")
	flags.StringVar(&r.github, "github", "", "with -publish, upload the files to a release of this `OWNER/REPOSITORY`")
	flags.BoolVar(&r.fips, "fips", false, "also make the files for Linux with Go's validated FIPS 140-3 module, as atoll-fips_*")
	platforms := flags.String("platforms", allPlatforms, "`list` of systems to build for")
	formats := flags.String("formats", allFormats, "`list` of what to make; packages and images are for Linux")
	if err := flags.Parse(args); err != nil {
		return err
	}
	if flags.NArg() > 0 {
		return fmt.Errorf("%q is not a flag: see -help", flags.Arg(0))
	}
	if r.platforms, err = choose(*platforms, allPlatforms); err != nil {
		return fmt.Errorf("-platforms: %w", err)
	}
	if r.formats, err = choose(*formats, allFormats); err != nil {
		return fmt.Errorf("-formats: %w", err)
	}
	if !r.wants("archive") && !r.wants("chart") && !strings.Contains(*platforms, "linux/") {
		return errors.New("nothing to make: packages and images need a linux platform")
	}
	if r.version != "" && !semanticVersion.MatchString(r.version) {
		return fmt.Errorf("-version: %q is not like 1.2.0 or 1.2.0-rc.1", r.version)
	}
	if r.gzipLevel < gzip.NoCompression || r.gzipLevel > gzip.BestCompression {
		return fmt.Errorf("-gzip: %d is not a level from 0 to 9", r.gzipLevel)
	}
	if who, err := mail.ParseAddress(r.maintainer); err != nil || who.Name == "" {
		return fmt.Errorf("-maintainer: %q is not like 'Ann Lee <ann@example.net>'", r.maintainer)
	}
	if runtime.GOOS != "linux" {
		return errors.New("run it on Linux: only there does atoll have all the commands that its manual is made of")
	}
	if err := r.checkPublishFlags(); err != nil {
		return err
	}
	if err := r.make(ctx); err != nil || r.registry == "" {
		return err
	}
	return r.publish(ctx)
}

// choose returns the words of a list, each once and in the order of all.
func choose(list, all string) ([]string, error) {
	chosen, known := strings.Split(list, ","), strings.Split(all, ",")
	for _, word := range chosen {
		if !slices.Contains(known, word) {
			return nil, fmt.Errorf("%q is none of %s", word, all)
		}
	}
	return slices.DeleteFunc(known, func(word string) bool { return !slices.Contains(chosen, word) }), nil
}
