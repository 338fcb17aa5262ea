package main

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

const nfpmFile = "deploy/package/nfpm.yaml"

// addPackages has nfpm write what nfpmFile describes.
func (r *release) addPackages(ctx context.Context, arch string, files tree) error {
	if !r.wants("deb") && !r.wants("rpm") {
		return nil
	}
	fmt.Fprintln(r.progress, "making packages for", arch)
	nfpm, err := output(ctx, filepath.Join(r.top, "deploy", "package"), []string{"CGO_ENABLED=0"}, "go", "tool", "-n", "nfpm")
	if err != nil {
		return err
	}
	dir := filepath.Join(r.work, arch+r.flavor)
	config := bytes.ReplaceAll(files[nfpmFile], []byte("${LEVEL}"), fmt.Append(nil, r.gzipLevel)) // nfpm expands no variable there
	if err := files.with(nfpmFile, config).write(dir); err != nil {
		return err
	}
	env := []string{"ARCH=" + arch, "MAINTAINER=" + r.maintainer, "VERSION=" + packageVersion(r.version), fmt.Sprint("SOURCE_DATE_EPOCH=", r.time.Unix())}
	for _, format := range []string{"deb", "rpm"} {
		if !r.wants(format) {
			continue
		}
		name := r.name(arch + "." + format)
		if _, err := output(ctx, dir, env, strings.TrimSpace(string(nfpm)), "package", "--config="+nfpmFile, "--target="+name); err != nil {
			return err
		}
		if r.made[name], err = os.ReadFile(filepath.Join(dir, name)); err != nil {
			return err
		}
	}
	return nil
}

// packageVersion spells a version so that dpkg and rpm, too, put 1.2.0-rc.1 before 1.2.0.
func packageVersion(version string) string {
	return strings.ReplaceAll(strings.Replace(version, "-", "~", 1), "-", ".")
}
