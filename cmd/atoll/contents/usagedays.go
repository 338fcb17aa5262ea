package contents

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/input"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/trends"
)

// usageDays is what 'atoll repository usage --days' prints. Only operators get a forecast, and only for the whole cluster.
type usageDays struct {
	trends.Days
	Forecast *trends.Forecast `json:"forecast,omitempty"`
}

// showDays runs 'atoll repository usage --days'.
func showDays(cmd *cobra.Command, prefix string) error {
	if cmd.Flags().Changed("depth") || cmd.Flags().Changed("sort") {
		return errors.New("--days shows one name by date: leave out --depth and --sort")
	}
	shown, err := fetchDays(cmd.Context(), cli.Data(cmd), strings.TrimSuffix(prefix, "/"))
	if err != nil {
		return err
	}
	return cli.Print(cmd, shown, func(w io.Writer) error { return printDays(w, shown) })
}

// fetchDays takes a name without a slash for a project, unless the caller may pull only the repository of that name.
func fetchDays(ctx context.Context, data, prefix string) (shown usageDays, err error) {
	name, mayBeProject := prefix, !strings.ContainsAny(prefix, "/*")
	if mayBeProject {
		name = strings.TrimPrefix(prefix+"/**", "/")
	}
	days, err := cli.Do(ctx, data, trends.GetUsageDays, trends.GetUsageDaysInput{Name: name})
	if err != nil && api.StatusOf(err) == http.StatusForbidden && mayBeProject && prefix != "" {
		days, err = cli.Do(ctx, data, trends.GetUsageDays, trends.GetUsageDaysInput{Name: prefix})
	}
	if err != nil {
		return shown, err
	}
	if shown.Days = *days; name != "**" {
		if !slices.ContainsFunc(days.Days, func(day trends.Day) bool { return day.Bytes > 0 }) {
			err = fmt.Errorf("nothing is stored in %s: name a repository or a project that 'atoll repository usage' shows", prefix)
		}
		return shown, err
	}
	shown.Forecast, err = cli.Do(ctx, data, trends.GetForecast, api.None{})
	if err != nil && slices.Contains([]int{http.StatusUnauthorized, http.StatusForbidden}, api.StatusOf(err)) {
		return usageDays{Days: *days}, nil
	}
	return shown, err
}

// printDays leaves out the days before anything was stored.
func printDays(w io.Writer, shown usageDays) error {
	table := cli.NewTable(w)
	fmt.Fprintln(table, "DAY (UTC)\tSIZE\tCHANGE\tPULLS")
	days := shown.Days.Days
	first := slices.IndexFunc(days, func(day trends.Day) bool { return day.Bytes > 0 || day.Pulls > 0 })
	for i := first; i >= 0 && i < len(days); i++ {
		change, now, before := "-", days[i].Bytes, days[max(0, i-1)].Bytes
		if now > before {
			change = "+" + input.FormatBytes(now-before)
		} else if now < before {
			change = "-" + input.FormatBytes(before-now)
		}
		fmt.Fprintf(table, "%s\t%s\t%s\t%d\n", days[i].Date, input.FormatBytes(now), change, days[i].Pulls)
	}
	err := table.Flush()
	if shown.Forecast != nil {
		fmt.Fprintln(w, "\n"+shown.Forecast.Summary)
	}
	return err
}
