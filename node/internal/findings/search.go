package findings

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/vulnerabilities"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/internal/inventory"
)

// ask puts a request's question to the survey. Without a feed, by is nil and the coverage says why.
func (f *Finder) ask(ctx context.Context, query inventory.Query, statements bool) (by *feed, affected []surveyed, coverage vulnerabilities.Coverage, err error) {
	if err := f.Store.CatchUpForNames(ctx); err != nil {
		return nil, nil, coverage, err
	}
	if by, err = f.activeFeed(ctx); ctx.Err() != nil || errors.Is(err, metadata.ErrUnavailable) {
		return nil, nil, coverage, cmp.Or(err, ctx.Err())
	} else if err != nil {
		_, coverage.Reason = f.explain(err)
		return nil, nil, coverage, nil
	}
	affected, coverage, err = look{f, by, statements, time.Now().Add(answerTime)}.run(ctx, query)
	if coverage.Compared == 0 {
		coverage.Reason = f.Cannot()
	}
	return by, affected, coverage, err
}

// totals counts the vulnerabilities in some repositories.
func (f *Finder) totals(ctx context.Context, query inventory.Query) (*vulnerabilities.Totals, error) {
	by, affected, coverage, err := f.ask(ctx, query, true)
	if err != nil || by == nil {
		return &vulnerabilities.Totals{Coverage: coverage}, err
	}
	flaws := by.survey.allFlaws()
	seen, found := make([]bool, len(flaws)), []vulnerabilities.Finding(nil)
	for _, image := range affected {
		for _, number := range image.flaws {
			if one := flaws[number]; !seen[number] {
				seen[number], found = true, append(found, vulnerabilities.Finding{ID: one.id, Severity: one.severity, Fix: one.fix})
			}
		}
	}
	return &vulnerabilities.Totals{Counts: vulnerabilities.CountOf(found), Affected: len(affected), Coverage: coverage}, nil
}

// search returns a page of the images that have a vulnerability.
func (f *Finder) search(ctx context.Context, query inventory.Query, id string, page api.Page) (*vulnerabilities.Search, error) {
	after, err := parseCursor(page.After)
	if err != nil {
		return nil, err
	}
	by, affected, coverage, err := f.ask(ctx, query, false)
	answer := &vulnerabilities.Search{Items: []vulnerabilities.Affected{}, Coverage: coverage}
	if err != nil || by == nil {
		return answer, err
	}
	wanted := named(by.survey.allFlaws(), id)
	affected = slices.DeleteFunc(affected, func(image surveyed) bool {
		return !slices.ContainsFunc(image.flaws, func(number uint32) bool { return wanted[number] })
	})
	answer.Total = len(affected)
	affected = slices.DeleteFunc(affected, func(image surveyed) bool { return page.After != "" && !after.precedes(cursorOf(image.Image)) })
	if len(affected) > page.Limit {
		affected = affected[:page.Limit]
		answer.Next = cursorOf(affected[page.Limit-1].Image).String()
	}
	for _, image := range affected {
		if item, err := f.affected(ctx, by, image.Image, id); err == nil {
			answer.Items = append(answer.Items, item)
		} else if !metadata.IsAbsent(err) {
			return nil, err
		}
	}
	return answer, nil
}

// affected returns an image with its findings of one id.
func (f *Finder) affected(ctx context.Context, by *feed, image inventory.Image, id string) (item vulnerabilities.Affected, err error) {
	contents, err := f.Inventory.Read(ctx, image)
	if err != nil {
		return item, err
	}
	result, err := f.compare(ctx, by, contents)
	if err != nil {
		return item, err
	}
	result.Findings = slices.DeleteFunc(result.Findings, func(finding vulnerabilities.Finding) bool {
		is := func(name string) bool { return strings.EqualFold(name, id) }
		return !is(finding.ID) && !slices.ContainsFunc(finding.Aliases, is)
	})
	mark, err := f.markOf(ctx, image.Repository, image.Digest)
	if err == nil && mark != 0 {
		err = f.applyStatements(ctx, result)
	}
	if item.Findings = append(append([]vulnerabilities.Finding{}, result.Findings...), result.Suppressed...); err == nil {
		item.Image, err = f.Inventory.Describe(ctx, image)
	}
	return item, err
}

// cursor is an image's place in the order of the inventory.
type cursor struct {
	pulled, pushed     int64
	repository, digest string
}

func cursorOf(image inventory.Image) cursor {
	return cursor{image.Pulled.UnixMilli(), image.Pushed.UnixMilli(), image.Repository, image.Digest}
}

func (c cursor) String() string {
	return fmt.Sprint(c.pulled, ",", c.pushed, ",", c.repository, ",", c.digest)
}

func parseCursor(text string) (c cursor, err error) {
	if _, err := fmt.Sscan(strings.ReplaceAll(text, ",", " "), &c.pulled, &c.pushed, &c.repository, &c.digest); err != nil && text != "" {
		return c, api.Invalid("after must be the value of next from the previous page: begin again without it")
	}
	return c, nil
}

func (c cursor) precedes(other cursor) bool {
	return cmp.Or(cmp.Compare(other.pulled, c.pulled), cmp.Compare(other.pushed, c.pushed), cmp.Compare(c.repository, other.repository), cmp.Compare(c.digest, other.digest)) < 0
}
