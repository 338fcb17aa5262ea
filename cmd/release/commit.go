package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
)

// commit is what a release is made from.
type commit struct {
	id   string
	time time.Time
	// version is the commit's tag, or else its time and id in the form that the Go tool gives them.
	version string
}

// isLinked reports whether a folder is a linked worktree or a submodule. The Go tool records no commit there.
func isLinked(top string) bool {
	info, err := os.Stat(filepath.Join(top, ".git"))
	return err == nil && !info.IsDir()
}

// checkedOut asks git for the commit that is checked out in a folder.
func checkedOut(ctx context.Context, top string) (commit, error) {
	head, err := output(ctx, top, nil, "git", "log", "-1", "--no-show-signature", "--format=%H %ct")
	if err != nil {
		return commit{}, err
	}
	id, unix, _ := strings.Cut(strings.TrimSpace(string(head)), " ")
	seconds, err := strconv.ParseInt(unix, 10, 64)
	if err != nil {
		return commit{}, fmt.Errorf("git log prints %q, which is not a commit and its time", head)
	}
	c := commit{id: id, time: time.Unix(seconds, 0).UTC()}
	c.version = fmt.Sprintf("v0.0.0-%s-%.12s", c.time.Format("20060102150405"), id)
	const rcIsOlder = "versionsort.suffix=-" // than the release, which git otherwise sorts first
	listed, err := output(ctx, top, nil, "git", "-c", rcIsOlder, "tag", "--points-at=HEAD", "--sort=-version:refname", "--list", "v*")
	if err != nil {
		return commit{}, err
	}
	tags := strings.Fields(string(listed))
	if i := slices.IndexFunc(tags, semanticVersion.MatchString); i >= 0 {
		c.version = tags[i]
	}
	changes, err := output(ctx, top, nil, "git", "status", "--porcelain")
	if len(changes) > 0 {
		c.version += "+dirty"
	}
	return c, err
}
