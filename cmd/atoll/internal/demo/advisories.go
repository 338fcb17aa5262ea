package demo

import (
	"archive/zip"
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/gateway/advisories"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/tasks"
	"github.com/atollregistry/atoll/gateway/api/vulnerabilities"
	"github.com/atollregistry/atoll/gateway/transfer/live"
)

// The advisories are only about releases that don't exist, and about no language. So they call no real image clean.
const (
	alpineTable = "Alpine:v3.99"
	debianTable = "Debian:99"
)

// loadPause is the time between two questions whether the feed is active.
const loadPause = 20 * time.Millisecond

// flaw is a made-up vulnerability. Its fix is empty if there is none.
type flaw struct{ table, name, fix, severity, summary string }

var flaws = []flaw{
	{alpineTable, "libssl3", "3.3.2-r2", "critical", "a long certificate overflows a buffer"},
	{alpineTable, "libssl3", "3.3.2-r4", "high", "a resumed session skips a check"},
	{alpineTable, "libssl3", "3.3.2-r3", "medium", "the time of a handshake gives away bits of the key"},
	{alpineTable, "libwebp", "1.4.0-r1", "high", "a crafted picture crashes the decoder"},
	{debianTable, "curl", "7.88.1-11", "high", "a redirect takes the password along"},
	{debianTable, "curl", "7.88.1-12", "medium", "a cookie is sent to another domain"},
	{debianTable, "coreutils", "", "low", "a temporary file has a name that can be guessed"},
	// All images have this fix. Alpine's packages count as scanned only if some advisory names them.
	{alpineTable, "nginx", "1.26.2-r1", "medium", "a long header is logged in part"},
}

// record returns the flaw as OSV would have it.
func (w flaw) record(id string, now time.Time) object {
	events := []object{{"introduced": "0"}}
	if w.fix != "" {
		events = append(events, object{"fixed": w.fix})
	}
	return object{"id": id, "modified": now, "summary": "Made up: " + w.summary, "affected": []object{{
		"package":            object{"ecosystem": w.table, "name": w.name},
		"ranges":             []object{{"type": "ECOSYSTEM", "events": events}},
		"ecosystem_specific": object{"urgency": w.severity},
	}}}
}

// exportFlaws returns an archive like those of OSV's export.
func exportFlaws(now time.Time) (*bytes.Reader, error) {
	var packed bytes.Buffer
	export := zip.NewWriter(&packed)
	for i, w := range flaws {
		id := fmt.Sprintf("DEMO-%04d", i+1)
		entry, err := export.Create(id + ".json")
		if err != nil {
			return nil, err
		}
		if _, err := entry.Write(encode(w.record(id, now))); err != nil {
			return nil, err
		}
	}
	err := export.Close()
	return bytes.NewReader(packed.Bytes()), err
}

// pushFeed returns the digest of the feed.
func (f *filler) pushFeed(ctx context.Context) (_ string, err error) {
	export, err := exportFlaws(f.now)
	if err != nil {
		return "", err
	}
	compiler, err := advisories.NewCompiler("", nil, f.now)
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, compiler.Close()) }()
	if err := compiler.Add(ctx, export, export.Size()); err != nil {
		return "", err
	}
	cluster, err := live.Cluster(f.Operator.Base, live.ClientFunc(f.Operator.Transport))
	if err != nil {
		return "", err
	}
	return compiler.Push(ctx, cluster)
}

func (f *filler) loadAdvisories(ctx context.Context) error {
	feed, err := f.pushFeed(ctx)
	if err != nil {
		return err
	}
	load := vulnerabilities.Load{Source: advisories.Repository + "@" + feed}
	request := vulnerabilities.LoadAdvisories.Request(api.WithBody(load))
	for loop.Sleep(ctx, loadPause) == nil {
		var task tasks.Task
		if err := request.Send(ctx, f.operate, &task); err != nil || task.State == tasks.TaskDone {
			return err
		}
		if task.State != tasks.TaskRunning {
			return fmt.Errorf("the task has ended as %s: %s", task.State, task.Error)
		}
		request = tasks.GetTask.Request(tasks.OfTask{ID: task.ID})
	}
	return ctx.Err()
}
