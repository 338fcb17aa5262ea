package trust

import (
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/cmd/atoll/internal/hostsfile"
	"github.com/atollregistry/atoll/node/operator/remote"
)

// marker begins the files that this command may replace. Readers of PEM skip it.
const marker = "# Written by 'atoll trust', which replaces this file.\n"

// installation says where a CA goes.
type installation struct {
	root   string
	user   bool
	dryRun bool
}

// paths returns a file for each client. All of them use a registry's CAs for its redirects too, so the nodes need no files.
func (in installation) paths(host string) (paths []string, err error) {
	settings := filepath.Join(in.root, "etc")
	programs := []string{"atoll", "docker", "containers", "containerd"}
	if in.user || runtime.GOOS != "linux" && in.root == "/" {
		settings, err = os.UserConfigDir()
		programs = []string{"atoll"}
		if runtime.GOOS == "linux" { // Elsewhere, containers run in a virtual machine.
			programs = append(programs, "docker", "containers")
		}
	}
	for _, program := range programs {
		paths = append(paths, remote.TrustFile(settings, program, host))
	}
	return paths, err
}

// install writes the CA for all clients. It writes nothing if one of the files is somebody else's.
func (in installation) install(out io.Writer, host, certificate string) error {
	paths, err := in.paths(host)
	if err != nil {
		return err
	}
	present := map[string]string{}
	for _, path := range paths {
		if present[path], err = readOwn(path); err != nil {
			return withAdvice(err)
		}
	}
	in.warnOfHidden(out, host, paths)
	for _, path := range paths {
		switch {
		case present[path] == certificate:
			fmt.Fprintln(out, "kept", path)
		case in.dryRun:
			fmt.Fprintln(out, "would write", path)
		default:
			if err := writePublic(path, marker+certificate); err != nil {
				return withAdvice(err)
			}
			fmt.Fprintln(out, "wrote", path)
		}
		if !in.dryRun {
			if err := hostsfile.AddCA(path); err != nil {
				return withAdvice(err)
			}
		}
		warnOfHostsFile(out, path)
	}
	return nil
}

// readOwn returns the certificate in a file that this command has written, or nothing if there is no file.
func readOwn(path string) (string, error) {
	info, err := os.Lstat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	var content []byte
	if err == nil && info.Mode().IsRegular() {
		content, err = os.ReadFile(path)
	}
	if err != nil {
		return "", err
	}
	certificate, marked := strings.CutPrefix(string(content), marker)
	if _, added := pem.Decode(content); !marked || len(added) > 0 {
		return "", fmt.Errorf("somebody else has written or changed %s, so nothing was installed: rename that file, and try again", path)
	}
	return certificate, nil
}

func writePublic(path, content string) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	return hostsfile.WritePublic(path, content)
}

// warnOfHostsFile says so if containerd will ignore a CA, which it does when the folder has a hosts.toml that does not name it.
func warnOfHostsFile(out io.Writer, path string) {
	folder, name := filepath.Split(path)
	hosts := filepath.Join(folder, "hosts.toml")
	if content, err := os.ReadFile(hosts); err == nil && !hostsfile.IsOwn(folder) && !strings.Contains(string(content), name) {
		fmt.Fprintf(out, "warning: containerd trusts only the CAs that %s names: add ca = %q at its top\n", hosts, name)
	}
}

// warnOfHidden names the files that a client has fallen back on, and will ignore once it has a folder for the registry.
func (in installation) warnOfHidden(out io.Writer, host string, paths []string) {
	settings := filepath.Join(in.root, "etc")
	for _, client := range []struct{ name, own, fallback string }{
		{"podman", remote.TrustFile(settings, "containers", host), remote.TrustFile(settings, "docker", host)},
		{"containerd", remote.TrustFile(settings, "containerd", host), remote.TrustFile(settings, "containerd", "_default")},
	} {
		own := filepath.Dir(client.own)
		if _, err := os.Stat(own); err == nil || !slices.Contains(paths, client.own) {
			continue
		}
		fallback := filepath.Dir(client.fallback)
		if files, _ := os.ReadDir(fallback); len(files) > 0 {
			fmt.Fprintf(out, "warning: %s will read %s instead of %s: copy what this registry still needs\n", client.name, own, fallback)
		}
	}
}

func withAdvice(err error) error {
	if errors.Is(err, fs.ErrPermission) {
		return fmt.Errorf("%w: run this as root, or with --user", err)
	}
	return err
}
