package edges

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/internal/tty"
	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/edges"
)

const (
	// outagePatience is for how long a wait outlasts a cluster that does not answer, or that has lost sight of some edges.
	outagePatience = 90 * time.Second
	barWidth       = 30
	// lineEvery is how often the progress is printed where there is no terminal.
	lineEvery = 10 * time.Second
)

var polls = loop.Backoff{First: 100 * time.Millisecond, Max: time.Second}

// await follows an image until no edge is fetching it any more, and fails unless all have it.
func await(cmd *cobra.Command, t target, image *edges.WarmImage, timeout time.Duration) error {
	p, counted, err := follow(cmd, t, image, time.Now().Add(timeout))
	if err != nil {
		return fmt.Errorf("wait for %s: %w", image, err)
	}
	warnUnanswered(cmd, p.Unanswered)
	return cli.Print(cmd, p, func(w io.Writer) error {
		fmt.Fprintf(w, "%s is on %d of %s\n", image, p.Warm, cli.Count(p.Edges, "edge"))
		for _, edge := range p.Lacking {
			fmt.Fprintf(w, "not on %s: %s\n", edge.Name, cli.OneLine(edge.Reason))
		}
		switch {
		case len(p.Unanswered) > 0:
			return fmt.Errorf("the edges that report to %s may lack the image: run the command again in a minute, when they have turned to other nodes", strings.Join(p.Unanswered, ", "))
		case !counted:
			return errors.New("some edges have left the count during the wait, and may lack the image: look at 'atoll edge list', and run the command again")
		case p.Edges == 0:
			return fmt.Errorf("no edge of group %s is running: those that start will fetch the image", t.group)
		case p.Warm < p.Edges:
			return fmt.Errorf("the image is missing on %s, where warming goes on: see the reasons, and run the command again once they are gone", cli.Count(p.Edges-p.Warm, "edge"))
		}
		return nil
	})
}

// follow returns the last progress. counted is false if the deadline came while edges were missing from it.
func follow(cmd *cobra.Command, t target, image *edges.WarmImage, deadline time.Time) (last *edges.WarmProgress, counted bool, err error) {
	bar := &bar{cmd.ErrOrStderr(), tty.Is(cmd.ErrOrStderr()), time.Now()}
	defer bar.clear()
	query := edges.ImageQuery{Group: t.group, Repository: image.Repository, Reference: image.Digest}
	// When a node dies, its edges are missing from the count until they have reported to another.
	most, whole := 0, time.Now()
	for poll := 1; ; poll++ {
		p, err := ask(cmd, t, edges.GetWarmProgress, query)
		if api.StatusOf(err) < http.StatusInternalServerError {
			return nil, false, err
		}
		patient := time.Since(whole) < outagePatience
		if counted = err == nil && (p.Edges+p.Stopped >= most && len(p.Unanswered) == 0 || !patient); counted {
			if most, whole = p.Edges+p.Stopped, time.Now(); p.Fetching == 0 {
				return p, true, nil
			}
			bar.show(p)
		}
		if err != nil && !patient || time.Now().After(deadline) {
			return p, counted, err
		}
		if err := loop.Sleep(cmd.Context(), polls.After(poll)); err != nil {
			return nil, false, err
		}
	}
}

// bar shows progress in one line of a terminal, and elsewhere by a line now and then.
type bar struct {
	w        io.Writer
	terminal bool
	printed  time.Time
}

func (b *bar) show(p *edges.WarmProgress) {
	line := fmt.Sprintf("[%-*s] %3d%%  on %d of %s", barWidth, strings.Repeat("=", barWidth*p.Percent/100), p.Percent, p.Warm, cli.Count(p.Edges, "edge"))
	if b.terminal {
		b.clear()
		fmt.Fprint(b.w, line)
	} else if time.Since(b.printed) >= lineEvery {
		b.printed = time.Now()
		fmt.Fprintln(b.w, line)
	}
}

func (b *bar) clear() {
	if b.terminal {
		fmt.Fprint(b.w, "\r\x1b[K")
	}
}
