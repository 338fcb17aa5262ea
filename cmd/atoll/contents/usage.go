package contents

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/input"
	"github.com/atollregistry/atoll/cmd/atoll/internal/imagename"
	"github.com/atollregistry/atoll/cmd/atoll/internal/rules"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/contents"
	"github.com/atollregistry/atoll/gateway/oci/reference"
)

// NewUsageCommand returns the command 'atoll repository usage'.
func NewUsageCommand() *cobra.Command {
	var order string
	var depth uint32
	var days bool
	cmd := &cobra.Command{
		Use:   "usage [PREFIX]",
		Short: "Show what repositories hold, and how much they are used",
		Long: `Show each repository and each prefix of names that you may pull from. SIZE counts each blob
once, without parity. OWN is the part that nobody else has, HISTORY the part that only
deleted images have. Pulls show within a minute.

With --days, show the size and the pulls of a repository, a project or the cluster on each
of the last 90 days. For the cluster, operators also see when the disks will be full.`,
		Example:    "  atoll repository usage --depth 1\n  atoll repository usage team --sort size\n  atoll repository usage team/app --days",
		SuggestFor: []string{"du"},
		Args:       cobra.MaximumNArgs(1),
		PreRunE:    imagename.InLastArgument(reference.ToLook),
		RunE: func(cmd *cobra.Command, args []string) error {
			measure, known := usageMeasures[order]
			if !known {
				return fmt.Errorf("--sort: %q is not one of %s", order, usageOrders)
			}
			prefix := strings.Join(args, "")
			if days {
				return showDays(cmd, prefix)
			}
			rows, err := fetchUsage(cmd.Context(), cli.Data(cmd), strings.TrimSuffix(strings.TrimSuffix(prefix, "**"), "/"), int(depth))
			if err != nil {
				return err
			}
			if u := rows[0]; !u.IsPrefix() && u.Bytes+u.UploadBytes == 0 && u.Pushes == 0 && u.Quota == nil {
				return fmt.Errorf("nothing is stored in or below %s: 'atoll repository usage' shows all names", u.Name)
			}
			// The first row is the total. Rows with equal numbers stay in the order of their names.
			slices.SortStableFunc(rows[1:], func(a, b contents.Usage) int { return cmp.Compare(measure(b), measure(a)) })
			return cli.Print(cmd, rows, func(w io.Writer) error {
				if err := printUsage(w, rows); err != nil {
					return err
				}
				return rules.PrintUntagged(cmd, w, rows[0].Name)
			})
		},
	}
	cmd.Flags().Uint32Var(&depth, "depth", 0, "go only `N` parts of the name below the prefix (default: all)")
	cmd.Flags().StringVar(&order, "sort", "name", "sort by a `COLUMN`, the largest or latest first: "+usageOrders)
	cmd.Flags().BoolVar(&days, "days", false, "show one name on each of the last 90 days")
	return cli.ForCluster(cmd)
}

const usageOrders = "name, size, own, history, images, tags, pushes, pulls, pushed or pulled"

// usageMeasures have the number by which each order sorts.
var usageMeasures = map[string]func(contents.Usage) uint64{
	"name":    func(contents.Usage) uint64 { return 0 },
	"size":    func(u contents.Usage) uint64 { return u.Bytes },
	"own":     func(u contents.Usage) uint64 { return u.OwnBytes },
	"history": func(u contents.Usage) uint64 { return u.HistoryBytes },
	"images":  func(u contents.Usage) uint64 { return u.Images },
	"tags":    func(u contents.Usage) uint64 { return u.Tags },
	"pushes":  func(u contents.Usage) uint64 { return u.Pushes },
	"pulls":   func(u contents.Usage) uint64 { return u.Pulls },
	"pushed":  func(u contents.Usage) uint64 { return lateness(u.Pushed) },
	"pulled":  func(u contents.Usage) uint64 { return lateness(u.Pulled) },
}

// lateness is larger for a later time, and 0 for none.
func lateness(t *time.Time) uint64 {
	if t == nil {
		return 0
	}
	return uint64(max(t.UnixMilli(), 0))
}

// fetchUsage returns the usage of a prefix and of all below it; of a repository if there is nothing below.
func fetchUsage(ctx context.Context, data, prefix string, depth int) ([]contents.Usage, error) {
	if strings.Contains(prefix, "*") {
		return nil, fmt.Errorf("%s is a pattern: name a repository, or a prefix like team", prefix)
	}
	tree := strings.TrimPrefix(prefix+"/**", "/")
	top, err := cli.Do(ctx, data, contents.GetUsage, contents.InScope{Name: tree})
	if err != nil {
		return nil, err
	}
	rows, err := appendBelow(ctx, data, []contents.Usage{*top}, tree, depth)
	if err != nil || prefix == "" {
		return rows, err
	}
	own, err := cli.Do(ctx, data, contents.GetUsage, contents.InScope{Name: prefix})
	switch alone := len(rows) == 1 && top.Quota == nil && (err != nil || top.UploadBytes == own.UploadBytes); {
	case err != nil && (alone || api.StatusOf(err) >= http.StatusInternalServerError):
		return nil, err
	case alone:
		return []contents.Usage{*own}, nil
	case err == nil && own.Bytes > 0: // A repository can have the name of a prefix.
		return slices.Insert(rows, 1, *own), nil
	}
	return rows, nil
}

// appendBelow appends what is below a prefix, to a depth; 0 for all.
func appendBelow(ctx context.Context, data string, rows []contents.Usage, prefix string, depth int) ([]contents.Usage, error) {
	err := cli.Pages(ctx, data, contents.ListUsage, contents.ListUsageInput{Name: prefix}, func(page []contents.Usage) (err error) {
		for _, row := range page {
			if rows = append(rows, row); row.IsPrefix() && depth != 1 && err == nil {
				rows, err = appendBelow(ctx, data, rows, row.Name, depth-1)
			}
		}
		return err
	})
	return rows, err
}

func printUsage(w io.Writer, rows []contents.Usage) error {
	table := cli.NewTable(w)
	fmt.Fprintln(table, "NAME\tIMAGES\tTAGS\tSIZE\tOWN\tHISTORY\tPUSHES\tPULLS\tLAST PUSH\tLAST PULL\tQUOTA")
	for _, u := range rows {
		if u.Partial {
			fmt.Fprintln(table, u.Name+strings.Repeat("\t-", 10))
			continue
		}
		own := input.FormatBytes(u.OwnBytes)
		if u.OwnHidden {
			own = "-"
		}
		fmt.Fprintf(table, "%s\t%d\t%d\t%s\t%s\t%s\t%d\t%d\t%s\t%s\t%s\n", u.Name, u.Images, u.Tags,
			input.FormatBytes(u.Bytes), own, input.FormatBytes(u.HistoryBytes), u.Pushes, u.Pulls, date(u.Pushed), date(u.Pulled), quotaCell(u))
	}
	err := table.Flush()
	for _, u := range rows {
		if u.UnfinishedBytes > 0 && (u.Quota != nil || u.Name == rows[0].Name) {
			fmt.Fprintf(w, "unfinished pushes hold %s of %s\n", input.FormatBytes(u.UnfinishedBytes), u.Name)
		}
		if u.UploadBytes > 0 && (u.Quota != nil || u.IsPrefix() || u.Name == rows[0].Name) {
			fmt.Fprintf(w, "unfinished uploads to %s hold another %s: 'atoll repository upload list' shows them\n", u.Name, input.FormatBytes(u.UploadBytes))
		}
	}
	return err
}

func quotaCell(u contents.Usage) string {
	var quotas []string
	if u.Quota != nil {
		quotas = append(quotas, describeQuota(u.Quota))
	}
	if u.SharedQuota != nil {
		quotas = append(quotas, describeQuota(u.SharedQuota)+" in "+u.SharedQuota.Name)
	}
	return cli.Dash(strings.Join(quotas, ", "))
}

func describeQuota(q *contents.Quota) string {
	var limits []string
	if q.Bytes > 0 {
		limits = append(limits, input.FormatBytes(q.Bytes))
	}
	if q.Tags > 0 {
		limits = append(limits, cli.Count(q.Tags, "tag"))
	}
	return fmt.Sprintf("%d%% of %s", q.Percent, strings.Join(limits, " or "))
}
