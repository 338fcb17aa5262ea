package cluster

import (
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/cluster"
)

// showLinks is 'atoll status --links'.
func showLinks(cmd *cobra.Command, check bool) error {
	links, err := cli.RunLong(cmd, cluster.MeasureLinks, api.None{})
	if err != nil && check {
		return fmt.Errorf("%w: %w", ErrUnanswered, err)
	}
	if err != nil {
		return err
	}
	err = cli.Print(cmd, links, func(w io.Writer) error { return printLinks(w, *links) })
	isBad := func(link cluster.Link) bool { return link.Error != "" || link.Slow }
	if err == nil && check && slices.ContainsFunc(*links, isBad) {
		return errors.New("some links are slow, don't work, or could not be measured: see docs/troubleshooting.md#pulls-or-pushes-are-slow")
	}
	return err
}

func printLinks(out io.Writer, links []cluster.Link) error {
	if len(links) == 0 {
		_, err := fmt.Fprintln(out, "The cluster has only one node, so there is no link to measure.")
		return err
	}
	table := cli.NewTable(out)
	fmt.Fprintln(table, "FROM\tTO\tROUND TRIP\tLARGE PACKETS\tTHROUGHPUT\tREMARK")
	for _, link := range links {
		roundTrip := "-"
		if link.RoundTripMicroseconds > 0 {
			roundTrip = fmt.Sprintf("%.2f ms", float64(link.RoundTripMicroseconds)/1000)
		}
		throughput := "-"
		if link.BytesPerSecond > 0 {
			throughput = fmt.Sprintf("%.1f Mbit/s", float64(link.BytesPerSecond)*8/1e6)
		}
		fmt.Fprintf(table, "%s\t%s\t%s\t%s\t%s\t%s\n", link.From, link.To, roundTrip, link.LargePackets, throughput, remarkOn(link))
	}
	return table.Flush()
}

func remarkOn(link cluster.Link) string {
	switch {
	case link.Error != "":
		return link.Error
	case link.Slow:
		return "much slower than other links"
	case link.Busy:
		return "busy: this is the share that clients leave"
	}
	return "-"
}
