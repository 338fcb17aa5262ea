package check

import (
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"github.com/pelletier/go-toml/v2"

	"github.com/atollregistry/atoll/cmd/atoll/internal/hostsfile"
)

// machine knows where engines have their settings by default.
type machine struct {
	// etc and user are the folders with the settings of the system and of the user.
	etc, user string
	linux     bool
	getenv    func(string) string
	has       func(program string) bool
}

func thisMachine() machine {
	user, _ := os.UserConfigDir() // Without one, no file is found there.
	return machine{etc: "/etc", user: user + "/", linux: runtime.GOOS == "linux", getenv: os.Getenv, has: func(program string) bool {
		_, err := exec.LookPath(program)
		return err == nil || mayExist("/usr/sbin/"+program)
	}}
}

// engines reads the settings of some engines, or else of those that are installed.
func (m machine) engines(names []string, host string) (engines []engine, err error) {
	if names == nil {
		names = slices.DeleteFunc([]string{"docker", "podman", "containerd"}, func(name string) bool {
			servesOnlyDocker := name == "containerd" && m.has("dockerd") && !m.has("kubelet") && !m.has("nerdctl")
			return !m.has(name) || servesOnlyDocker
		})
	}
	readers := map[string]func(*engine, string){"docker": m.readDocker, "podman": m.readPodman, "containerd": m.readContainerd}
	for _, name := range names {
		e := engine{name: name}
		switch read := readers[name]; {
		case name == "none":
			continue
		case read == nil:
			return nil, fmt.Errorf("--engines: %q is not known: name docker, podman, containerd or none", name)
		case !m.linux:
			e.unknown = errors.New("its CAs can be read only on Linux")
		default:
			e.system = m.systemCAs()
			read(&e, host)
		}
		engines = append(engines, e)
	}
	return engines, nil
}

// systemCAs differs from x509.SystemCertPool, since a daemon has neither this shell's SSL_CERT_FILE nor the CAs that are built into atoll.
func (m machine) systemCAs() string {
	var all strings.Builder
	for _, path := range m.glob("ssl/certs/*", "ssl/*.pem", "pki/tls/certs/*", "pki/ca-trust/extracted/pem/tls-ca-bundle.pem") {
		content, _ := os.ReadFile(path) // Some are folders.
		all.WriteString(certificatesIn(content))
	}
	return all.String()
}

func (m machine) glob(patterns ...string) (paths []string) {
	for _, pattern := range patterns {
		found, _ := filepath.Glob(filepath.Join(m.etc, pattern)) // The patterns are valid.
		paths = append(paths, found...)
	}
	return paths
}

func (m machine) readDocker(e *engine, host string) {
	if daemon := m.getenv("DOCKER_HOST"); !m.has("dockerd") || daemon != "" && !strings.HasPrefix(daemon, "unix:") {
		e.system, e.unknown = "", errors.New("its daemon runs on another machine: run the check there")
		return
	}
	settings := m.etc
	if dir := m.getenv("XDG_RUNTIME_DIR"); dir != "" && mayExist(filepath.Join(dir, "docker.sock")) { // It is rootless.
		settings = m.user
	}
	e.readFolder(host, filepath.Join(settings, "docker/certs.d", host))
	var daemon struct {
		Insecure []string `json:"insecure-registries"`
	}
	_ = json.Unmarshal(e.readFile(filepath.Join(settings, "docker/daemon.json")), &daemon) // The file is optional.
	e.insecure = []string{"127.0.0.0/8", "::1/128"}
	for _, entry := range daemon.Insecure {
		e.insecure = append(e.insecure, strings.TrimPrefix(strings.TrimPrefix(entry, "http://"), "https://"))
	}
}

func (m machine) readPodman(e *engine, host string) {
	folders := []string{filepath.Join(m.etc, "containers/certs.d", host), filepath.Join(m.etc, "docker/certs.d", host)}
	if own := filepath.Join(m.user, "containers/certs.d", host); mayExist(own) {
		folders = []string{own}
	}
	e.readFolder(host, folders...)
	e.system += certificatesIn(e.readFile(m.getenv("SSL_CERT_FILE")))
	files := m.glob("containers/registries.conf", "containers/registries.conf.d/*.conf")
	for _, path := range append(files, filepath.Join(m.user, "containers/registries.conf")) {
		var settings podmanRegistries
		e.readTOML(path, &settings)
		e.insecure = append(e.insecure, settings.Registries.Insecure.Registries...)
		for _, registry := range settings.Registry {
			if registry.Insecure {
				e.insecure = append(e.insecure, registry.Prefix, registry.Location)
			}
		}
	}
}

// podmanRegistries is registries.conf, in both its forms.
type podmanRegistries struct {
	Registry []struct {
		Prefix, Location string
		Insecure         bool
	}
	Registries struct{ Insecure struct{ Registries []string } }
}

func (e *engine) readTOML(path string, into any) {
	if err := toml.Unmarshal(e.readFile(path), into); err != nil {
		e.unknown = fmt.Errorf("%s can't be read: %w", path, err)
	}
}

func (m machine) readContainerd(e *engine, host string) {
	certs := filepath.Join(m.etc, "containerd/certs.d")
	folders := []string{filepath.Join(certs, host), filepath.Join(certs, "_default"), filepath.Join(m.etc, "docker/certs.d", host)}
	if name, port, err := net.SplitHostPort(host); err == nil {
		folders = slices.Insert(folders, 0, filepath.Join(certs, name+"_"+port+"_"))
	}
	e.readFolder(host, folders...)
	folder, hosts := e.source, filepath.Join(e.source, hostsfile.Name)
	if len(e.readFile(hosts)) > 0 { // Then only the files count that it names for this host.
		var settings hostsfile.Settings
		e.readTOML(hosts, &settings)
		own := settings.For(host)
		e.ca, e.source, e.install = "", hosts, `add ca = "FILE" at the top of `+hosts
		for _, path := range own.CAs() {
			if !filepath.IsAbs(path) {
				path = filepath.Join(folder, path)
			}
			e.ca += certificatesIn(e.readFile(path))
		}
		if own.SkipVerify {
			e.insecure = []string{host}
		}
	}
	e.source += ", provided that its config_path leads there"
}
