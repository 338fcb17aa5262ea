package edges

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/cmd/atoll/input"
	"github.com/atollregistry/atoll/cmd/atoll/internal/hostsfile"
)

// defaultFolder has containerd's settings for the registries without a folder of their own.
const defaultFolder = "_default"

// containerdConfig is what containerd has for one registry.
type containerdConfig struct {
	host string
	// roots are the folders of config_path, and roots[own] is the one to write to.
	roots  []string
	own    int
	daemon daemonConfig
}

// readContainerdConfig looks for config.toml beside the first of some folders, where containerd and k3s have it.
func readContainerdConfig(folders, host string) (containerdConfig, error) {
	c := containerdConfig{host: host, roots: splitFolders(folders)}
	if len(c.roots) == 0 {
		return c, errors.New("--dir is empty: give the folders of containerd's config_path")
	}
	parent := filepath.Dir(c.roots[0])
	c.daemon = readDaemonConfig(filepath.Join(parent, "config.toml"))
	if len(c.roots) > 1 {
		return c, nil
	}
	if roots := splitFolders(c.daemon.images.Registry.ConfigPath); slices.Contains(roots, c.roots[0]) {
		c.own = slices.Index(roots, c.roots[0])
		c.roots = roots
		return c, nil
	}
	if filepath.Base(parent) == "containerd" { // By default, containerd 2 reads docker's folder too.
		c.roots = append(c.roots, filepath.Join(parent, "..", "docker", "certs.d"))
	}
	return c, nil
}

func splitFolders(list string) []string {
	folders := filepath.SplitList(list)
	for i, folder := range folders {
		if absolute, err := filepath.Abs(folder); err == nil {
			folders[i] = absolute
		}
	}
	return folders
}

// folderIn returns the registry's folder in a root. containerd prefers the spelling NAME_PORT_ where that exists.
func (c containerdConfig) folderIn(root string) string {
	if _, port, err := net.SplitHostPort(c.host); err == nil {
		if dir := filepath.Join(root, strings.TrimSuffix(c.host, ":"+port)+"_"+port+"_"); input.Exists(dir) {
			return dir
		}
	}
	return filepath.Join(root, c.host)
}

func (c containerdConfig) ownFolder() string { return c.folderIn(c.roots[c.own]) }

// existingFolders returns those in some roots that could apply to the registry. containerd reads only the first.
func (c containerdConfig) existingFolders(roots []string) (folders []string) {
	for _, root := range roots {
		folders = append(folders, c.folderIn(root), filepath.Join(root, defaultFolder))
	}
	return slices.DeleteFunc(folders, func(dir string) bool { return !input.Exists(dir) })
}

// inherit returns the CAs that a hosts.toml has to name, since containerd ignores all others once there is one. They
// are those of the first folder that has any. lost are the files that apply now, and can't be carried over.
func (c containerdConfig) inherit() (cas, lost []string, err error) {
	for i, dir := range c.existingFolders(c.roots) {
		applies := i == 0 && !hostsfile.IsOwn(dir)
		entries, err := os.ReadDir(dir)
		if err != nil && (applies || !errors.Is(err, fs.ErrPermission)) {
			return nil, nil, err
		}
		for _, entry := range entries {
			switch path := filepath.Join(dir, entry.Name()); {
			case isCA(path):
				cas = append(cas, strings.TrimPrefix(path, c.ownFolder()+string(filepath.Separator)))
			case applies && isSetting(path):
				lost = append(lost, path)
			}
		}
		if len(cas) > 0 {
			break
		}
	}
	return cas, lost, nil
}

func isCA(path string) bool {
	if filepath.Ext(path) != ".crt" {
		return false
	}
	_, err := readCA(path, path)
	return err == nil
}

// isSetting reports whether pulls may depend on a file. They don't on the mirrors that are set for all registries.
func isSetting(path string) bool {
	dir, name := filepath.Split(path)
	if name == hostsfile.Name && filepath.Base(dir) == defaultFolder {
		settings, err := hostsfile.Read(path)
		return err != nil || settings.Any(func(t hostsfile.TLS) bool { return t.CA != nil || t.Client != nil || t.SkipVerify })
	}
	return name == hostsfile.Name || filepath.Ext(name) == ".crt" || filepath.Ext(name) == ".cert"
}

// hasClientCertificate reports whether a file is a client certificate, or may name one.
func hasClientCertificate(path string) bool {
	if filepath.Base(path) != hostsfile.Name {
		return filepath.Ext(path) == ".cert"
	}
	settings, err := hostsfile.Read(path)
	return err != nil || settings.Any(func(t hostsfile.TLS) bool { return t.Client != nil })
}

// warnOfCredentials says so if containerd has a login for the registry that it won't use at the edge.
func (c containerdConfig) warnOfCredentials(out io.Writer, registry, edge string) {
	if (c.daemon.hasCredentials(c.host) || c.daemon.hasCredentials(hostOf(registry))) && !c.daemon.hasCredentials(hostOf(edge)) {
		fmt.Fprintf(out, "warning: %s has credentials for %s, which containerd does not use at the edge, so private pulls bypass it: "+
			"repeat them for %q there, or with k3s under configs in registries.yaml, and restart containerd\n", c.daemon.file, c.host, hostOf(edge))
	}
}

func hostOf(address string) string {
	parsed, err := url.Parse(address)
	if err != nil {
		return address
	}
	return parsed.Host
}
