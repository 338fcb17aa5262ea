package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
)

const (
	distributionPackage = "github.com/distribution/distribution/v3/cmd/registry"
	distributionVersion = "v3.1.5"
)

// programs are the paths of the servers that take part.
type programs map[server]string

// serversOf returns the servers of a row, in the order of their turns.
func (p programs) serversOf(r row) []server {
	switch {
	case r.nodes == 0:
		return nil
	case r.trial != nil:
		return []server{atoll}
	case p[baseline] != "":
		return []server{baseline, atoll}
	case p[zot] != "":
		return []server{distribution, zot, atoll}
	}
	return []server{distribution, atoll}
}

// findPrograms builds atoll unless one is given, and finds what it is compared with.
func (l *lab) findPrograms(ctx context.Context) (p programs, err error) {
	p = programs{atoll: filepath.Join(l.folder, "atoll")}
	if l.options.program != "" {
		p[atoll], err = exec.LookPath(l.options.program)
	} else {
		err = runGo(ctx, l.root, "build", "-buildvcs=true", "-o", p[atoll], "./cmd/atoll")
	}
	if err != nil {
		return nil, err
	}
	if l.options.baseline != "" {
		p[baseline], err = exec.LookPath(l.options.baseline)
		return p, err
	}
	if path, err := exec.LookPath(string(zot)); err == nil {
		p[zot] = path
	}
	switch given := l.options.distribution; {
	case given == noDistribution:
	case given != "":
		p[distribution], err = exec.LookPath(given)
	case slices.ContainsFunc(l.options.rows, row.hasPeer):
		p[distribution], err = l.buildDistribution(ctx)
	}
	return p, err
}

// buildDistribution builds it in a module of its own, and keeps the program in the user's cache folder for later runs.
func (l *lab) buildDistribution(ctx context.Context) (path string, err error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", fmt.Errorf("find a folder for distribution: %w", err)
	}
	path = filepath.Join(cache, "atoll-performance", distributionVersion+"-"+runtime.Version(), string(distribution))
	if _, err := os.Stat(path); err == nil {
		return path, nil
	}
	fmt.Fprintf(l.progress, "building %s\n", path)
	module, err := os.MkdirTemp(l.folder, "module-")
	if err != nil {
		return "", err
	}
	for _, args := range [][]string{
		{"mod", "init", "program"}, {"get", distributionPackage + "@" + distributionVersion}, {"build", "-o", path + ".new", distributionPackage},
	} {
		if err := runGo(ctx, module, args...); err != nil {
			return "", err
		}
	}
	return path, os.Rename(path+".new", path)
}

// runGo runs the go command in a folder. It builds without cgo, as releases are built.
func runGo(ctx context.Context, folder string, args ...string) error {
	cmd := exec.CommandContext(ctx, "go", args...)
	cmd.Dir = folder
	cmd.Env = append(cmd.Environ(), "CGO_ENABLED=0")
	return runCommand(cmd)
}

// moduleRoot is the folder of the module that this program is run in.
func moduleRoot(ctx context.Context) (string, error) {
	out, err := exec.CommandContext(ctx, "go", "env", "GOMOD").Output()
	if err != nil {
		return "", fmt.Errorf("ask go for the module's folder: %w", err)
	}
	path := strings.TrimSpace(string(out))
	if path == "" || path == os.DevNull {
		return "", errors.New("this is no folder of a Go module: run it in a clone of the repository")
	}
	return filepath.Dir(path), nil
}
