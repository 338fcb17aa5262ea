package main

import (
	"cmp"
	"context"
	"debug/buildinfo"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"time"
)

const nativePlatform = runtime.GOOS + "/" + runtime.GOARCH

// fipsFlavor ends the names of the build with fipsModule, which is the validated version of Go's cryptographic module.
const fipsFlavor, fipsModule = "-fips", "v1.0.0"

// noVersion is that of a program that was built outside of a clone.
const noVersion = "0.0.0-devel"

var semanticVersion = regexp.MustCompile(`^v?\d+\.\d+\.\d+(-[0-9A-Za-z.-]+)?(\+[0-9A-Za-z.]+)?$`)

// identify builds the program for this machine, and takes version, commit and time from it.
func (r *release) identify(ctx context.Context) error {
	top, err := output(ctx, "", nil, "go", "list", "-m", "-f", "{{.Dir}}")
	if err != nil {
		return err
	}
	r.top = strings.TrimSpace(string(top))
	if r.registry != "" {
		if err := r.requireTag(ctx); err != nil {
			return err
		}
		if err := r.checkAccess(ctx); err != nil {
			return err
		}
	}
	var linked commit
	if r.native == "" && isLinked(r.top) {
		if linked, err = checkedOut(ctx, r.top); err != nil {
			return fmt.Errorf("find the commit of this worktree: %w", err)
		}
		r.version = cmp.Or(r.version, linked.version)
	}
	if r.version != "" {
		r.buildFlags = []string{"-ldflags=-X github.com/atollregistry/atoll/node/cluster/upgrade.given=v" + strings.TrimPrefix(r.version, "v")}
	}
	if r.native == "" {
		r.native, err = r.build(ctx, nativePlatform)
	} else {
		r.native, err = filepath.Abs(r.native)
	}
	if err != nil {
		return err
	}
	info, err := buildinfo.ReadFile(r.native)
	if err != nil {
		return fmt.Errorf("-program: %w", err)
	}
	settings := map[string]string{}
	for _, s := range info.Settings {
		settings[s.Key] = s.Value
	}
	if settings["CGO_ENABLED"] != "0" {
		return fmt.Errorf("-program: %s needs a C library, which the image lacks: build it with CGO_ENABLED=0", r.native)
	}
	r.version = strings.TrimPrefix(cmp.Or(r.version, semanticVersion.FindString(info.Main.Version), noVersion), "v")
	if linked.id != "" {
		r.commit, r.time = linked.id, linked.time
		return nil
	}
	r.commit = settings["vcs.revision"]
	if r.time, err = time.Parse(time.RFC3339, settings["vcs.time"]); err != nil { // there is no commit
		r.time = time.Now().UTC().Truncate(time.Second)
	}
	return nil
}

// program returns atoll for a platform.
func (r *release) program(ctx context.Context, platform string) ([]byte, error) {
	if platform == nativePlatform && r.flavor == "" {
		return os.ReadFile(r.native)
	}
	path, err := r.build(ctx, platform)
	if err != nil {
		return nil, err
	}
	return os.ReadFile(path)
}

// build compiles as .github/SECURITY.md says, so that everybody can compare the result with their own. The flag -buildvcs overrides
// GOFLAGS; with "auto", a copy of the sources without their history can be built, too.
func (r *release) build(ctx context.Context, platform string) (path string, err error) {
	fmt.Fprintln(r.progress, "building atoll"+r.flavor, "for", platform)
	system, arch, _ := strings.Cut(platform, "/")
	path = filepath.Join(r.work, "atoll"+r.flavor+"-"+system+"-"+arch)
	argv := slices.Concat([]string{"go", "build", "-trimpath", "-buildvcs=auto", "-o", path}, r.buildFlags, []string{"./cmd/atoll"})
	env := buildEnv(platform)
	if r.flavor == fipsFlavor {
		env = append(env, "GOFIPS140="+fipsModule)
	}
	_, err = output(ctx, r.top, env, argv...)
	return path, err
}

func buildEnv(platform string) []string {
	system, arch, _ := strings.Cut(platform, "/")
	return []string{"CGO_ENABLED=0", "GOOS=" + system, "GOARCH=" + arch}
}

// output runs a command, without the settings of atoll that the environment may have.
func output(ctx context.Context, dir string, env []string, argv ...string) ([]byte, error) {
	var complaints strings.Builder
	cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
	cmd.Dir, cmd.Stderr = dir, &complaints
	cmd.Env = append(slices.DeleteFunc(cmd.Environ(), func(v string) bool { return strings.HasPrefix(v, "ATOLL_") }), env...)
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("%s: %w\n%s%s", strings.Join(argv, " "), err, out, &complaints)
	}
	return out, nil
}
