package kubelet

import (
	"cmp"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/input"
)

const rancherFlags = "--config /var/lib/rancher/credentialprovider/config.yaml --bin-dir /var/lib/rancher/credentialprovider/bin"

const nextSteps = `
Restart the kubelet with these flags. It must be 1.34 or later: an older one does not start with this provider.
  --image-credential-provider-config=%s
  --image-credential-provider-bin-dir=%s

k3s and RKE2 need only the restart, if this command has run with
  ` + rancherFlags + `

Apply this role once for each Kubernetes cluster. Without it, kubelets get no tokens.

`

type setupFlags struct {
	config, binDir, audience string
	dryRun                   bool
}

func newSetupCommand() *cobra.Command {
	var f setupFlags
	cmd := &cobra.Command{
		Use: "setup REGISTRY", Short: "Make atoll a credential provider of this machine's kubelet", Args: cobra.ExactArgs(1),
		Long: `Copy this program into the kubelet's folder of credential providers, and add a provider for the
images that begin with REGISTRY to its configuration. Other providers and registries stay.
If the kubelet already has providers, give their places with --config and --bin-dir.

The command prints the kubelet's flags, and the role that kubelets need. Only the role goes to
standard output. It requires Kubernetes 1.34 or later.`,
		Example: `  atoll kubelet setup registry.example.net
  atoll kubelet setup registry.example.net --dry-run | kubectl apply -f -`,
		RunE: func(cmd *cobra.Command, args []string) error {
			p := provider{registry: args[0], audience: cmp.Or(f.audience, args[0])}
			if err := p.check(); err != nil {
				return err
			}
			if err := f.makeAbsolute(); err != nil {
				return err
			}
			return f.run(cmd, p)
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&f.config, "config", "/etc/kubernetes/credential-providers.yaml", "the `file` with the kubelet's providers, or a folder of them")
	flags.StringVar(&f.binDir, "bin-dir", "/opt/kubelet/credential-providers", "the `folder` with the programs of the kubelet's providers")
	flags.StringVar(&f.audience, "audience", "", "the `audience` that 'atoll issuer add' was given (default REGISTRY)")
	flags.BoolVar(&f.dryRun, "dry-run", false, "only show what would be written")
	return cmd
}

// makeAbsolute makes the paths fit for the kubelet, which runs in another folder.
func (f *setupFlags) makeAbsolute() (err error) {
	if strings.HasSuffix(f.config, "/") && !input.Exists(f.config) {
		return fmt.Errorf("there is no folder %s: create it, or give a file with --config", f.config)
	}
	for _, path := range []*string{&f.config, &f.binDir} {
		if *path, err = filepath.Abs(*path); err != nil {
			return err
		}
	}
	return nil
}

func (f *setupFlags) run(cmd *cobra.Command, p provider) error {
	config, names, err := findConfig(f.config, p.name())
	if err != nil {
		return err
	}
	for _, name := range names {
		if _, err := exec.LookPath(filepath.Join(f.binDir, name)); err != nil && name != p.name() {
			return fmt.Errorf("%s has no program for the provider %q, so the kubelet would not start: give its folder with --bin-dir", f.binDir, name)
		}
	}
	if err := config.put(p); err != nil {
		return err
	}
	content, err := config.encode()
	if err != nil {
		return err
	}
	program := filepath.Join(f.binDir, p.name())
	if f.dryRun {
		fmt.Fprintf(cmd.ErrOrStderr(), "This would copy atoll to %s, and put this provider into %s:\n\n%s", program, config.path, p.entry())
	} else {
		if err := copyProgram(program); err != nil { // It comes first, so that no configuration names a missing program.
			return fmt.Errorf("copy atoll to %s: %w: run this as root, or give another --bin-dir", program, err)
		}
		if err := replaceConfig(config.path, content); err != nil {
			return fmt.Errorf("write %s: %w: run this as root, or give another --config", config.path, err)
		}
		fmt.Fprintf(cmd.ErrOrStderr(), "Copied atoll to %s, and put its provider into %s.\n", program, config.path)
	}
	fmt.Fprintf(cmd.ErrOrStderr(), nextSteps, f.config, f.binDir)
	_, err = fmt.Fprint(cmd.OutOrStdout(), p.role())
	return err
}
