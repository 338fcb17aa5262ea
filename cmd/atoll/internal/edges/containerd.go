package edges

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/input"
	"github.com/atollregistry/atoll/consensus/durable"
	"github.com/atollregistry/atoll/gateway/outbound"
	"github.com/atollregistry/atoll/gateway/textfile"
)

const (
	// These files are in containerd's folder for a registry. formerHostsFile is one that somebody else had written.
	hostsFile, formerHostsFile = "hosts.toml", "hosts.toml.before-atoll"
	registryCAFile, edgeCAFile = "atoll-registry-ca.pem", "atoll-edge-ca.pem"
	// hostsMark begins every file that may be replaced without asking.
	hostsMark = "# Written by 'atoll edge containerd'"
)

const hostPattern = `([a-z0-9][a-z0-9.-]*|\[[0-9a-f:]+\])(:[0-9]{1,5})?`

var hostForm, urlForm = regexp.MustCompile(`^` + hostPattern + `$`), regexp.MustCompile(`^https?://` + hostPattern + `(/[\w./-]*)?$`)

type containerdFlags struct {
	dir, edge, edgeCA, registry, registryCA string
	replace, remove                         bool
}

func newContainerdCommand() *cobra.Command {
	var f containerdFlags
	cmd := &cobra.Command{
		Use: "containerd HOST", Short: "Have this machine's containerd pull through an edge", Args: cobra.ExactArgs(1),
		Long: `Write containerd's hosts.toml for the registry whose images begin with HOST, so that it asks the
edge first, and the registry if the edge fails. containerd reads the file at each pull, if its
config_path for registries names the folder.`,
		Example: "  atoll edge containerd registry.example.net",
		RunE: func(cmd *cobra.Command, args []string) error {
			if !hostForm.MatchString(args[0]) {
				return errors.New("give the registry's host as the names of images have it, like registry.example.net or registry.example.net:5000")
			}
			if f.registry == "" && args[0] != "docker.io" { // containerd knows Docker Hub's, but would take plain HTTP for this machine.
				f.registry = "https://" + args[0]
			}
			dir, change, done := f.folder(args[0]), f.write, "has containerd ask "+f.edge+" first"
			if f.remove {
				change, done = removeHosts, "names no edge any more"
			}
			if err := change(dir); err != nil {
				return err
			}
			fmt.Fprintln(cmd.OutOrStdout(), dir, done)
			return nil
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&f.dir, "dir", "/etc/containerd/certs.d", "the `folder` that containerd's config_path names")
	flags.StringVar(&f.edge, "edge", "http://127.0.0.1:5000", "the edge's `URL`")
	flags.StringVar(&f.edgeCA, "edge-ca-file", "", "the `file` with the CA of the edge's certificate")
	flags.StringVar(&f.registry, "registry", "", "the registry's `URL` (default https://HOST)")
	flags.StringVar(&f.registryCA, "ca-file", "", "the `file` with the CA of the registry's certificate")
	flags.BoolVar(&f.replace, "replace", false, "take the place of settings that somebody else has written for this registry")
	flags.BoolVar(&f.remove, "remove", false, "undo it, and bring such settings back")
	return cmd
}

// folder returns the one that containerd reads for a host. It prefers the spelling NAME_PORT_ where that exists.
func (f *containerdFlags) folder(host string) string {
	if _, port, err := net.SplitHostPort(host); err == nil {
		if dir := filepath.Join(f.dir, strings.TrimSuffix(host, ":"+port)+"_"+port+"_"); input.Exists(dir) {
			return dir
		}
	}
	return filepath.Join(f.dir, host)
}

func (f *containerdFlags) write(dir string) error {
	if !urlForm.MatchString(f.edge) || f.registry != "" && !urlForm.MatchString(f.registry) {
		return errors.New("--edge and --registry take URLs like http://127.0.0.1:5000 and https://registry.example.net")
	}
	if strings.Contains(f.edge, "[") { // containerd 1 can't parse that in a table's name, and then ignores the whole file.
		return errors.New("--edge has an IPv6 address, which not every containerd can read: give a name, like http://localhost:5000")
	}
	registryCA, err := readCA("--ca-file", f.registryCA)
	edgeCA, edgeErr := readCA("--edge-ca-file", f.edgeCA)
	if err := cmp.Or(err, edgeErr); err != nil {
		return err
	}
	if err := f.takeOver(dir); err != nil {
		return err
	}
	for _, file := range []struct{ name, content string }{{registryCAFile, registryCA}, {edgeCAFile, edgeCA}, {hostsFile, f.hosts()}} {
		if path := filepath.Join(dir, file.name); file.content != "" {
			if err := cmp.Or(durable.WriteFile(path, []byte(file.content)), os.Chmod(path, 0o644)); err != nil {
				return err
			}
		}
	}
	return nil
}

// readCA checks the file, since containerd fails every pull for a CA that it can't load.
func readCA(flag, file string) (string, error) {
	if file == "" {
		return "", nil
	}
	ca, err := textfile.ReadCA(file)
	if err = cmp.Or(err, outbound.CheckCA(ca+"\n")); err != nil { // The line end keeps an empty file from passing for none.
		return "", fmt.Errorf("%s: %w", flag, err)
	}
	return ca, nil
}

func isOwn(dir string) bool {
	content, err := os.ReadFile(filepath.Join(dir, hostsFile))
	return err == nil && strings.HasPrefix(string(content), hostsMark)
}

// takeOver makes the folder, and saves others' settings in it. Certificates count too: containerd ignores them beside a hosts.toml.
func (f *containerdFlags) takeOver(dir string) error {
	if err := os.MkdirAll(dir, 0o755); err != nil || isOwn(dir) {
		return err
	}
	entries, err := os.ReadDir(dir)
	for _, entry := range entries {
		switch name := entry.Name(); {
		case name != hostsFile && filepath.Ext(name) != ".crt" && filepath.Ext(name) != ".cert":
		case !f.replace:
			return fmt.Errorf("%s would no longer apply: carry its settings over with --registry and --ca-file, and add --replace", filepath.Join(dir, name))
		case name == hostsFile:
			former, err := os.ReadFile(filepath.Join(dir, name))
			if err != nil {
				return err
			}
			return durable.WriteFile(filepath.Join(dir, formerHostsFile), former)
		}
	}
	return err
}

func (f *containerdFlags) hosts() string {
	text := hostsMark + ", which replaces it.\n"
	if f.registry != "" {
		text += fmt.Sprintf("server = %q\n", f.registry)
	}
	var trusted []string
	if f.registryCA != "" {
		text += fmt.Sprintf("ca = %q\n", registryCAFile)
		trusted = append(trusted, strconv.Quote(registryCAFile)) // containerd asks the registry for tokens with the edge's settings.
	}
	if f.edgeCA != "" {
		trusted = append(trusted, strconv.Quote(edgeCAFile))
	}
	text += fmt.Sprintf("\n[host.%q]\n  capabilities = [\"pull\", \"resolve\"]\n  dial_timeout = \"1s\"\n", f.edge)
	if len(trusted) > 0 {
		text += "  ca = [" + strings.Join(trusted, ", ") + "]\n"
	}
	return text
}

func removeHosts(dir string) error {
	hosts := filepath.Join(dir, hostsFile)
	if !input.Exists(hosts) {
		return nil
	} else if !isOwn(dir) {
		return fmt.Errorf("%s was not written by this command: edit it yourself", hosts)
	}
	err := os.Rename(filepath.Join(dir, formerHostsFile), hosts)
	if errors.Is(err, fs.ErrNotExist) {
		err = os.Remove(hosts)
	}
	if err != nil {
		return err
	}
	os.Remove(filepath.Join(dir, registryCAFile))
	os.Remove(filepath.Join(dir, edgeCAFile))
	if left, err := os.ReadDir(dir); err == nil && len(left) == 0 { // An empty folder would hide containerd's _default.
		return os.Remove(dir)
	}
	return nil
}
