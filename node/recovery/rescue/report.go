package rescue

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/atollregistry/atoll/node/datafolder"
	"github.com/atollregistry/atoll/proto"
)

// reportFile, beside the old log and state, has the reports of all runs.
const reportFile = "report.txt"

// outcome is what became of a lost write.
type outcome string

const (
	outcomeBack        outcome = "brought back"
	outcomeRenamed     outcome = "renamed"
	outcomeLeft        outcome = "left out"
	outcomeFailed      outcome = "failed"
	outcomeDisabled    outcome = "disabled"
	outcomeNotRepeated outcome = "not repeated"
)

// report tells the operator what a run does, as it happens.
type report struct {
	out    io.Writer
	file   *os.File
	counts map[outcome]int
	// gone counts the failures that are for want of shards which no node has.
	gone int
	// err is the first error of the file.
	err error
}

func openReport(folder *datafolder.Folder, out io.Writer) (*report, error) {
	file, err := os.OpenFile(filepath.Join(folder.Path, datafolder.RescueDir, reportFile), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return nil, fmt.Errorf("open the report: %w", err)
	}
	r := &report{out: out, file: file, counts: map[outcome]int{}}
	r.say("Rescue of node %s, %s.", folder.Identity.Name, time.Now().Format(time.DateTime))
	return r, nil
}

func (r *report) say(format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	fmt.Fprintln(r.out, text)
	if r.err == nil {
		_, r.err = fmt.Fprintln(r.file, text)
	}
}

func (r *report) line(what outcome, subject, detail string) {
	r.counts[what]++
	if detail != "" {
		subject += " (" + strings.ReplaceAll(detail, "\n", "; ") + ")"
	}
	r.say("%-13s %s", what, subject)
}

// conclude sums up. Error: ErrIncomplete.
func (r *report) conclude() error {
	var sums []string
	for _, what := range []outcome{outcomeBack, outcomeRenamed, outcomeLeft, outcomeFailed, outcomeNotRepeated} {
		sums = append(sums, fmt.Sprint(r.counts[what], " ", what))
	}
	r.say("In all: %s.", strings.Join(sums, ", "))
	if r.counts[outcomeDisabled] > 0 {
		r.say("Remove the accounts that were disabled, or replace their secrets and enable them.")
	}
	if r.counts[outcomeNotRepeated] > 0 {
		r.say("Make the changes that were not repeated again, if you still want them.")
	}
	if r.counts[outcomeFailed] == 0 {
		return nil
	}
	advice := "push the failed images again from where they were built, or restore them from a backup"
	if r.gone < r.counts[outcomeFailed] {
		advice = "remove the causes that the report names, or " + advice
	}
	return fmt.Errorf("%w: %s; then run 'atoll node rescue' again, or give them up with 'atoll node rescue --discard'", ErrIncomplete, advice)
}

func (r *report) close() error {
	if err := errors.Join(r.err, r.file.Sync(), r.file.Close()); err != nil {
		return fmt.Errorf("save the report: %w", err)
	}
	return nil
}

// describe puts a change into words, such as "2026-01-02 15:04:05 account deleted: ci, by user:ann".
func describe(change *proto.Change) string {
	action := strings.ToLower(strings.ReplaceAll(strings.TrimPrefix(change.GetAction().String(), "CHANGE_ACTION_"), "_", " "))
	subject := change.GetSubject()
	if change.GetRepository() != "" {
		subject = nameOf(change).String()
	}
	text := fmt.Sprintf("%s %s: %s", time.UnixMilli(change.GetTimeUnixMs()).Format(time.DateTime), action, subject)
	if change.GetAccount() != "" {
		text += ", by " + change.GetAccount()
	}
	return text
}
