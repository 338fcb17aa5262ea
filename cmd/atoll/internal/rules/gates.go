package rules

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/gates"
	"github.com/atollregistry/atoll/gateway/api/signers"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

var gate = kind{
	group: "gate", noun: "gate",
	split: func(p *proto.Policy) []*proto.Policy {
		return each(p.GetGates(), func(one []*proto.Gate) *proto.Policy { return &proto.Policy{Gates: one} })
	},
	removal: func(number int) policy.RulesEdit { return policy.RulesEdit{RemoveGate: number} },
	effects: gateEffects,
}

// NewGateCommands returns 'atoll gate add' and 'atoll gate remove'.
func NewGateCommands() (add, remove *cobra.Command) {
	return cli.ForCluster(newGateAddCommand()), cli.ForCluster(gate.newRemoveCommand())
}

func newGateAddCommand() *cobra.Command {
	wanted, limit := &proto.Gate{}, &proto.VulnerabilityLimit{}
	var mode string
	cmd := &cobra.Command{
		Use: "add REPOSITORIES", Short: "Refuse pulls of images that are unsigned or vulnerable", Args: cobra.ExactArgs(1),
		Long: `An image has to meet all that the flags require. A gate that would stop images in use is not added
without --stop-images. To change only the mode of a gate, add it again. --severity also refuses
Helm charts and models, which can't be scanned.` + whereRulesGo,
		Example: "  atoll gate add 'shop/**' --signed-by release\n  atoll gate add 'shop/**' --severity critical --fixed --mode report",
		RunE: func(cmd *cobra.Command, args []string) error {
			limit.Severity = strings.ToLower(limit.GetSeverity())
			if pb.Size(limit) > 0 {
				wanted.Vulnerabilities = limit
			}
			if pb.Size(wanted) == 0 {
				return errors.New("say what the gate requires: --signed-by SIGNER, --attestations TYPE or --severity LEVEL")
			}
			if wanted.Enforce = mode == "enforce"; !wanted.GetEnforce() && mode != "report" {
				return fmt.Errorf("--mode: %q is not enforce or report", mode)
			}
			if err := checkSigners(cmd, wanted.GetSignedBy()); err != nil {
				return err
			}
			return gate.add(cmd, args[0], func(pattern string, present *proto.Policy) policy.RulesEdit {
				wanted.Repositories = []string{pattern}
				inOtherMode := pb.CloneOf(wanted)
				inOtherMode.Enforce = !wanted.GetEnforce()
				replaced := slices.IndexFunc(present.GetGates(), func(g *proto.Gate) bool { return pb.Equal(g, inOtherMode) })
				return policy.RulesEdit{Add: &proto.Policy{Gates: []*proto.Gate{wanted}}, RemoveGate: replaced + 1}
			})
		},
	}
	flags := cmd.Flags()
	flags.StringSliceVar(&wanted.SignedBy, "signed-by", nil, "require a signature by one of these `SIGNERS`, from 'atoll security signer add'")
	flags.StringSliceVar(&wanted.Attestations, "attestations", nil, "require an attestation of each of these predicate `TYPES`")
	flags.StringVar(&limit.Severity, "severity", "", "refuse vulnerabilities from this `LEVEL` on: low, medium, high or critical")
	flags.BoolVar(&limit.Fixed, "fixed", false, "count only vulnerabilities that have a fix")
	flags.BoolVar(&limit.IgnoreUnrated, "ignore-unrated", false, "don't count vulnerabilities without a severity")
	flags.StringVar(&mode, "mode", "enforce", "`MODE`: enforce refuses pulls, and report only lists what it would refuse")
	flags.Bool("stop-images", false, "confirm that the gate may stop images that are in use")
	return withChangeFlags(cmd)
}

// checkSigners refuses a signer that does not exist, since no image could pass.
func checkSigners(cmd *cobra.Command, names []string) error {
	for _, name := range names {
		if _, err := cli.Run(cmd, signers.GetSigner, signers.NamedSigner{Name: name}); api.StatusOf(err) == http.StatusNotFound {
			return fmt.Errorf("there is no signer %s, so no image could pass: add it first, as with 'atoll security signer add %[1]s --key cosign.pub'", name)
		}
	}
	return nil
}

// gateEffects counts the images that don't pass. Only saved gates judge all images, so a dry run has just its warnings.
func gateEffects(cmd *cobra.Command, _ *ruleSet, _, pattern string) ([]string, error) {
	if dryRun, _ := cmd.Flags().GetBool("dry-run"); dryRun { // Each command has the flag.
		return []string{"only images in use were tried: add the gate with --mode report to judge all"}, nil
	}
	report, err := cli.Run(cmd, gates.ReportGates, gates.ReportGatesInput{Repositories: pattern, Limit: 1000})
	if err != nil {
		return nil, err
	}
	judged := cli.Count(report.Passed+len(report.Images), "image")
	if report.Next != "" {
		judged = "the first " + judged
	}
	return []string{fmt.Sprintf("of %s, %d pass all gates today: 'atoll gate report' lists the others", judged, report.Passed)}, nil
}
