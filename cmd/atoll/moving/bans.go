package moving

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/gates"
	"github.com/atollregistry/atoll/gateway/transfer"
	"github.com/atollregistry/atoll/gateway/transfer/layout"
	"github.com/atollregistry/atoll/metadata/gate"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

var errOlder = errors.New("the file is older than an imported one, so the ban may have been revoked since: --allow-older adds it")

// importBans adds the bans that concern the chosen repositories.
func (d *datedFile) importBans(cmd *cobra.Command, selections []transfer.Selection) error {
	var unapplied []*proto.Ruling
	for _, ban := range d.Notice().Bans {
		if !ban.Until.IsZero() && ban.Until.Before(time.Now()) {
			continue
		}
		var scopes []string
		older := true
		for _, selection := range selections {
			if slices.Contains(ban.Repositories, selection.From) {
				scopes = append(scopes, selection.To)
				older = older && d.older[selection.From]
			}
		}
		err := d.addBan(cmd, ban, scopes, older)
		if isRefused(err) {
			err = fmt.Errorf("have an operator import the file, unless it is banned here already (%w)", err)
		} else if err != nil && !errors.Is(err, errOlder) {
			return err
		}
		if err != nil {
			cli.PrintWarnings(cmd.ErrOrStderr(), []string{fmt.Sprintf("the file's ban of %s (%s) was not added: %v", ban.Digest, ban.Reason, err)})
			unapplied = append(unapplied, &proto.Ruling{Ban: true, Repositories: "**", Digest: ban.Digest, Parts: ban.Parts, Derived: ban.Derived()})
		}
	}
	d.unapplied = gate.NewRulings(unapplied)
	return nil
}

// addBan makes a ban as wide as at its site, if the importer may and keeps the names. Otherwise it is for the imported repositories.
func (d *datedFile) addBan(cmd *cobra.Command, ban layout.CarriedBan, repositories []string, older bool) (err error) {
	if len(repositories) > 0 && ban.Everywhere && d.prefix == "" && d.as == "" {
		if err := d.addBanIn(cmd, ban, "**", older); !isRefused(err) {
			return err
		}
	}
	for _, repository := range repositories {
		err = cmp.Or(d.addBanIn(cmd, ban, repository, older), err)
	}
	return err
}

func (d *datedFile) addBanIn(cmd *cobra.Command, ban layout.CarriedBan, scope string, older bool) error {
	present, err := cli.Run(cmd, gates.ListGates, api.None{})
	covers := func(r gates.Ruling) bool {
		among, _ := policy.ParseRepositories(r.Repositories) // The cluster has checked it.
		lasts := r.Until == nil || !ban.Until.IsZero() && !r.Until.Before(ban.Until)
		reaches := r.Parts >= len(ban.Parts) && (r.WithDerived || len(ban.Layers) == 0)
		return r.Digest == ban.Digest && among.HasAll(scope) && lasts && reaches
	}
	if err != nil || slices.ContainsFunc(present.Bans, covers) {
		return err
	}
	if older {
		return errOlder
	}
	ruling := gates.NewRuling{Image: ban.Digest, Repositories: scope, Reason: ban.Reason, Reach: &ban.BanReach, DryRun: d.options.DryRun}
	if !ban.Until.IsZero() {
		ruling.TTLSeconds = max(0, int64(time.Until(ban.Until).Seconds())) + 1
	}
	added, err := cli.Run(cmd, gates.AddBan, api.WithBody(ruling))
	if err != nil {
		return err
	}
	done := "added the file's ban " + added.ID
	if d.options.DryRun {
		done = "would add the file's ban"
	}
	if added.WithDerived {
		scope += ", with what is built on it"
	}
	fmt.Fprintln(cmd.ErrOrStderr(), cli.OneLine(fmt.Sprintf("%s of %s in %s: %s", done, ban.Digest, scope, ban.Reason)))
	cli.PrintWarnings(cmd.ErrOrStderr(), added.Warnings)
	return nil
}
