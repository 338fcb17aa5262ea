package node

import (
	"maps"
	"slices"

	"github.com/atollregistry/atoll/gateway/access/audit"
	"github.com/atollregistry/atoll/node/settings"
)

// Reload reads the files again that may be replaced while the node runs, and reopens the audit
// log. It logs the settings, and which files can't be used.
func (n *Node) Reload() {
	p := n.opened.Load()
	if p == nil {
		return // starting: it has just read them, or is about to
	}
	settings := slices.Sorted(maps.Keys(p.followed))
	for _, setting := range settings {
		p.followed[setting].Reload()
	}
	read, err := p.credentials.Reload()
	if read {
		settings = append(settings, "cluster.cert")
	}
	if err != nil {
		p.log.Error().Err(err).Msg("can't use the new certificate for the cluster port, keeping the old one")
	}
	if p.cfg.Audit.File != "" && p.cfg.Audit.File != audit.Stdout {
		settings = append(settings, "audit.file")
		if err := p.trail.Audit.Reopen(); err != nil {
			p.log.Error().Err(err).Msg("can't reopen the audit log, keeping the old file")
		}
	}
	p.log.Info().Strs("settings", settings).Msg("reloaded the files of these settings")
}

// ConfigUnusable records why the node could not start with its configuration file as it is now; nil if it could. The node
// itself keeps the old configuration, so 'atoll status' reports it.
func (n *Node) ConfigUnusable(why error) { n.configFault.Set(why) }

// WouldRestartWith records the valid configuration that has been loaded since the start, so that 'atoll upgrade check' judges its files.
func (n *Node) WouldRestartWith(cfg settings.Config) { n.nextConfig.Store(&cfg) }

// ShowSettings records the settings that the node runs with, as 'atoll config show --running' tells them.
func (n *Node) ShowSettings(shown []settings.Shown) { n.shown.Store(&shown) }

// NeedsRestart records the settings that have changed and are not in force yet, so that 'atoll status' reports them.
func (n *Node) NeedsRestart(keys []string) { n.configFault.SetPending(keys) }
