package standbys

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/standbys"
)

// firstReport is how long a standby that was just told to follow may be missing from the status, or still count as stopped.
const firstReport = 10 * time.Second

var polls = loop.Backoff{First: 50 * time.Millisecond, Max: 500 * time.Millisecond}

// wait is for the standbys to have all that the primary had when it began.
type wait struct {
	data   string
	began  time.Time
	mark   *standbys.StandbyMark
	status *standbys.SiteStatus
}

func (w *wait) run(ctx context.Context, timeout time.Duration) error {
	limited, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	reason := errors.New("the primary has not answered")
	for poll := 1; ; poll++ {
		again, err := w.poll(limited)
		if !again {
			return err
		}
		if limited.Err() == nil {
			reason = err
		}
		if loop.Sleep(limited, polls.After(poll)) != nil {
			return cmp.Or(ctx.Err(), fmt.Errorf("not everything has arrived after %s: %w", timeout, reason))
		}
	}
}

// poll returns what is still missing, and whether waiting may help.
func (w *wait) poll(ctx context.Context) (again bool, _ error) {
	if w.mark == nil {
		mark, err := cli.Do(ctx, w.data, standbys.GetMark, api.None{})
		if err != nil {
			return isTransient(err), err
		}
		w.mark = mark
	}
	status, err := cli.Do(ctx, w.data, standbys.GetStatus, api.None{})
	if err != nil {
		return isTransient(err), err
	}
	return w.judge(status)
}

func (w *wait) judge(status *standbys.SiteStatus) (again bool, err error) {
	before := w.status
	w.status = status
	isEarly := time.Since(w.began) < firstReport
	switch {
	case status.Epoch != before.Epoch || status.Primary != before.Primary: // The mark is of another cluster's log.
		return false, errors.New("another site has become the primary during the wait: run the command again")
	case len(status.Standbys) == 0:
		return isEarly && len(status.Tokens) > 0, errors.New("no standby follows this cluster: run 'atoll standby follow' at the other site")
	}
	for _, s := range status.Standbys {
		if s.State == standbys.Stopped {
			return isEarly, fmt.Errorf("standby %s has stopped: %s", s.Name, cli.OneLine(s.Problem))
		}
		if s.CompleteIndex < w.mark.LogIndex {
			err = fmt.Errorf("standby %s is %s: %s", s.Name, s.State, cli.OneLine(cmp.Or(s.Problem, "wait longer, or check the link and its limit")))
		}
	}
	return err != nil, err
}

func isTransient(err error) bool {
	answer := api.ErrorOf(err)
	return answer == nil || answer.Status >= http.StatusInternalServerError || answer.Status == http.StatusTooManyRequests
}
