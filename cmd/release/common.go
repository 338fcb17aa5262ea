package main

import (
	"context"
	"crypto/sha256"
	"fmt"
	"path/filepath"
	"slices"
)

// shipped is what a release takes from the repository. Not all of deploy: who has tried Compose has keys there.
var shipped = []string{
	"LICENSE", "README.md", "CHANGELOG.md", "docs",
	"deploy/atoll.service", "deploy/atoll-edge.service", "deploy/atoll-address.service", "deploy/atoll-report.service", "deploy/atoll-report.timer",
	"deploy/compose-production.yaml", "deploy/package", "deploy/prometheus", "deploy/grafana",
	"deploy/haproxy-tcp.cfg", "deploy/haproxy-tls.cfg", "deploy/nginx.conf", "deploy/Caddyfile", "deploy/traefik.yaml", "deploy/traefik-atoll.yaml",
}

// sealFormat is that of cmd/atoll/internal/setup, which replaces only a configuration file that nobody has edited.
const sealFormat = "# You may edit this file. 'atoll init' and 'atoll join' then keep it, since this checksum differs: %.8x\n%s"

// commonFiles returns what comes with the program on all platforms.
func (r *release) commonFiles(ctx context.Context) (tree, error) {
	files, err := readTree(r.top, shipped...)
	if err != nil {
		return nil, err
	}
	delete(files, "docs/embed.go")
	for name, args := range map[string][]string{
		"completion/atoll.bash": {"completion", "bash"},
		"completion/atoll.zsh":  {"completion", "zsh"},
		"completion/atoll.fish": {"completion", "fish"},
		"completion/atoll.ps1":  {"completion", "powershell"},
		"atoll.yaml": {
			"config", "example", "--data=/var/lib/atoll", "--registry-tls-cert=/etc/atoll/registry.crt", "--registry-tls-key=/etc/atoll/registry.key",
		},
	} {
		if files[name], err = output(ctx, r.work, nil, append([]string{r.native}, args...)...); err != nil {
			return nil, err
		}
	}
	files["atoll.yaml"] = slices.Concat(files["deploy/package/settings-head.yaml"], files["atoll.yaml"])
	files["atoll.yaml"] = fmt.Appendf(nil, sealFormat, sha256.Sum256(files["atoll.yaml"]), files["atoll.yaml"])

	if _, err := output(ctx, r.work, nil, r.native, "manual", filepath.Join(r.work, "man")); err != nil {
		return nil, err
	}
	pages, err := readTree(r.work, "man")
	for name, page := range pages {
		files[name+".gz"] = r.compress(page)
	}
	return files, err
}
