package edges

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/pelletier/go-toml/v2"
)

// daemonConfig is containerd's config.toml, as far as it is about pulls.
type daemonConfig struct {
	file string
	// table is the one that containerd reads in a file of this version, and images its content. It is empty without a file.
	table  string
	images imageSettings
	fault  error
}

type imageSettings struct {
	LocalPull bool `toml:"use_local_image_pull"`
	Registry  struct {
		ConfigPath string `toml:"config_path"`
		Configs    map[string]struct{ Auth any }
		Auths      map[string]any
		Mirrors    map[string]any
	}
}

func readDaemonConfig(file string) daemonConfig {
	content, _ := os.ReadFile(file) // containerd needs none.
	if len(content) == 0 {
		return daemonConfig{file: file}
	}
	var parsed struct {
		Version int
		Plugins map[string]imageSettings
	}
	c := daemonConfig{file: file, table: "io.containerd.grpc.v1.cri", fault: toml.Unmarshal(content, &parsed)}
	if parsed.Version < 2 { // Later releases migrate such a file, and earlier ones ignore the long name in it.
		c.table = "cri"
	} else if parsed.Version > 2 {
		c.table = "io.containerd.cri.v1.images"
	}
	c.images = parsed.Plugins[c.table]
	return c
}

// warnOfConfigPath says so if the kubelet's pulls may ignore hosts.toml. From containerd 2.1 on they go through the transfer
// service, which takes all of config_path for the name of one folder. The default is empty, or has two folders.
func (c daemonConfig) warnOfConfigPath(out io.Writer, folder string) {
	advice := fmt.Sprintf("name exactly one folder as config_path in [plugins.%q.registry], and restart containerd", c.table)
	switch folders := filepath.SplitList(c.images.Registry.ConfigPath); {
	case c.fault != nil:
		fmt.Fprintf(out, "warning: %s can't be read, so its config_path is unknown: %v\n", c.file, c.fault)
	case len(folders) > 0 && len(c.images.Registry.Mirrors) > 0:
		fmt.Fprintf(out, "warning: %s has registry.mirrors beside config_path, which containerd refuses: move the mirrors into hosts.toml files\n", c.file)
	case len(folders) == 1 && !isSameFolder(folders[0], folder):
		fmt.Fprintf(out, "warning: %s has another folder in config_path, so pulls bypass the edge: run this again with --dir %s\n", c.file, folders[0])
	case c.table == "" || c.images.LocalPull:
	case len(folders) == 0:
		fmt.Fprintf(out, "warning: %s has no config_path where its version has that, so pulls may bypass the edge: unless a file that it imports does, %s\n", c.file, advice)
	case len(folders) > 1:
		fmt.Fprintf(out, "warning: %s has several folders in config_path, so from containerd 2.1 on pulls may bypass the edge: %s\n", c.file, advice)
	}
}

func (c daemonConfig) hasCredentials(host string) bool {
	return slices.ContainsFunc([]string{host, "https://" + host, "http://" + host}, func(name string) bool {
		return c.images.Registry.Configs[name].Auth != nil || c.images.Registry.Auths[name] != nil
	})
}

func isSameFolder(a, b string) bool {
	infoA, errA := os.Stat(a)
	infoB, errB := os.Stat(b)
	return a == b || errA == nil && errB == nil && os.SameFile(infoA, infoB)
}
