package edges

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/input"
	"github.com/atollregistry/atoll/cmd/atoll/internal/hostsfile"
	"github.com/atollregistry/atoll/consensus/util/durable"
	"github.com/atollregistry/atoll/consensus/util/textfile"
	"github.com/atollregistry/atoll/gateway/transfer/outbound"
)

const (
	// These files are in containerd's folder for a registry. formerHostsFile is one that somebody else had written.
	formerHostsFile            = "hosts.toml.before-atoll"
	registryCAFile, edgeCAFile = "atoll-registry-ca.pem", "atoll-edge-ca.pem"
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
config_path for registries names the folder. The CAs that containerd has for the registry stay valid.

The command reads the config.toml beside --dir, if there is one, to find the other folders of
config_path, and to warn of credentials that containerd would not use at the edge.`,
		Example: "  atoll edge containerd registry.example.net",
		RunE: func(cmd *cobra.Command, args []string) error {
			if !hostForm.MatchString(args[0]) {
				return errors.New("give the registry's host as the names of images have it, like registry.example.net or registry.example.net:5000")
			}
			if f.registry == "" && args[0] != "docker.io" { // containerd knows Docker Hub's, but would take plain HTTP for this machine.
				f.registry = "https://" + args[0]
			}
			return f.run(cmd, args[0])
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&f.dir, "dir", "/etc/containerd/certs.d", "the `folder` that containerd's config_path names, or all of them with colons between")
	flags.StringVar(&f.edge, "edge", "http://127.0.0.1:5000", "the edge's `URL`")
	flags.StringVar(&f.edgeCA, "edge-ca-file", "", "the `file` with the CA of the edge's certificate")
	flags.StringVar(&f.registry, "registry", "", "the registry's `URL` (default https://HOST)")
	flags.StringVar(&f.registryCA, "ca-file", "", "the `file` with the CA of the registry's certificate")
	flags.BoolVar(&f.replace, "replace", false, "take the place of settings that somebody else has written for this registry")
	flags.BoolVar(&f.remove, "remove", false, "undo it, and bring such settings back")
	return cmd
}

func (f *containerdFlags) run(cmd *cobra.Command, host string) error {
	config, err := readContainerdConfig(f.dir, host)
	if err != nil {
		return err
	}
	dir := config.ownFolder()
	if f.remove {
		if err := removeHosts(dir); err != nil {
			return err
		}
		fmt.Fprintln(cmd.OutOrStdout(), dir, "names no edge any more")
		return nil
	}
	inherited, err := f.inherit(config)
	if err != nil {
		return err
	}
	if err := f.write(dir, inherited); err != nil {
		return err
	}
	fmt.Fprintln(cmd.OutOrStdout(), dir, "has containerd ask", f.edge, "first")
	for _, ca := range inherited {
		fmt.Fprintf(cmd.OutOrStdout(), "it names the CA in %s: run this again if you remove that file\n", ca)
	}
	config.daemon.warnOfConfigPath(cmd.ErrOrStderr(), filepath.Dir(dir))
	config.warnOfCredentials(cmd.ErrOrStderr(), f.registry, f.edge)
	return nil
}

// inherit returns the CAs that the registry has on this host. It fails if the new file would be hidden, or hide others.
func (f *containerdFlags) inherit(config containerdConfig) ([]string, error) {
	if earlier := config.existingFolders(config.roots[:config.own]); len(earlier) > 0 {
		return nil, fmt.Errorf("containerd reads %s instead of %s: give --dir %s", earlier[0], config.ownFolder(), filepath.Dir(earlier[0]))
	}
	cas, lost, err := config.inherit()
	if err != nil || f.replace {
		return cas, err
	}
	if i := slices.IndexFunc(lost, hasClientCertificate); i >= 0 {
		return nil, fmt.Errorf("%s would no longer apply, and this command can't carry a client certificate over: "+
			"add the edge to a hosts.toml of your own, or give --replace if this registry requires none", lost[i])
	}
	for _, path := range lost {
		hasSubstitute := f.registryCA != "" && filepath.Base(filepath.Dir(path)) == defaultFolder
		if !hasSubstitute {
			return nil, fmt.Errorf("%s would no longer apply: carry its settings over with --registry and --ca-file, and add --replace", path)
		}
	}
	return cas, nil
}

func (f *containerdFlags) write(dir string, inherited []string) error {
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
	if err := takeOver(dir); err != nil {
		return err
	}
	for _, file := range []struct{ name, content string }{{registryCAFile, registryCA}, {edgeCAFile, edgeCA}} {
		if path := filepath.Join(dir, file.name); file.content != "" {
			if err := hostsfile.WritePublic(path, file.content); err != nil {
				return err
			}
		}
	}
	hosts := hostsfile.File{Registry: f.registry, Edge: f.edge, RegistryCAs: inherited}
	if registryCA != "" {
		hosts.RegistryCAs = append(hosts.RegistryCAs, registryCAFile)
	}
	if edgeCA != "" {
		hosts.EdgeCAs = []string{edgeCAFile}
	}
	return hosts.Write(dir)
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

// takeOver makes the folder, and saves somebody else's hosts.toml in it.
func takeOver(dir string) error {
	if err := os.MkdirAll(dir, 0o755); err != nil || hostsfile.IsOwn(dir) {
		return err
	}
	former, err := os.ReadFile(filepath.Join(dir, hostsfile.Name))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	return durable.WriteFile(filepath.Join(dir, formerHostsFile), former)
}

func removeHosts(dir string) error {
	hosts := filepath.Join(dir, hostsfile.Name)
	if !input.Exists(hosts) {
		return nil
	} else if !hostsfile.IsOwn(dir) {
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
