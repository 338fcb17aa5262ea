package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
)

// githubRelease is what 'gh release view' says. It is empty if the tag has no release.
type githubRelease struct {
	URL     string
	IsDraft bool
	Assets  []githubAsset
}

type githubAsset struct{ Name, State string }

// has reports whether a file is there. An upload that broke off leaves an asset in another state.
func (g githubRelease) has(name string) bool {
	return slices.Contains(g.Assets, githubAsset{Name: name, State: "uploaded"})
}

// gh runs a subcommand of 'gh release' for the version's tag.
func (r *release) gh(ctx context.Context, command string, args ...string) ([]byte, error) {
	return output(ctx, "", nil, append([]string{"gh", "release", command, r.gitTag(), "--repo=" + r.github}, args...)...)
}

// compareOnGitHub fails if the release there has one of the files with other content.
func (r *release) compareOnGitHub(ctx context.Context) (githubRelease, error) {
	var page githubRelease
	view, err := r.gh(ctx, "view", "--json=url,isDraft,assets")
	if err != nil && strings.Contains(err.Error(), "release not found") {
		return page, nil
	}
	if err != nil {
		return page, err
	}
	if err := json.Unmarshal(view, &page); err != nil {
		return page, fmt.Errorf("read what gh says of the release %s: %w", r.gitTag(), err)
	}
	for name, content := range r.made.sorted() {
		if !page.has(name) {
			continue
		}
		there, err := r.gh(ctx, "download", "--pattern="+name, "--output=-")
		if err != nil {
			return page, err
		}
		if !bytes.Equal(there, content) {
			return page, fmt.Errorf("%s has %s with other content than this build: release it under a new version", page.URL, name)
		}
	}
	return page, nil
}

// uploadToGitHub adds the files that the release lacks. A new release is a draft until it has them all.
func (r *release) uploadToGitHub(ctx context.Context, page githubRelease) error {
	isNew := page.URL == ""
	if isNew {
		notes := fmt.Sprintf("Read the [changes](%[1]s/CHANGELOG.md), and [verify downloads](%[1]s/docs/install.md#download-and-verify).",
			"https://github.com/"+r.github+"/blob/"+r.gitTag())
		if _, err := r.gh(ctx, "create", "--draft", "--verify-tag", "--title=atoll "+r.version, "--notes="+notes); err != nil {
			return err
		}
	}
	var missing []string
	for name := range r.made.sorted() {
		if !page.has(name) {
			missing = append(missing, filepath.Join(r.out, name))
		}
	}
	if len(missing) > 0 || !page.has(signatureFile) {
		if _, err := r.gh(ctx, "upload", append(missing, filepath.Join(r.out, signatureFile), "--clobber")...); err != nil {
			return err
		}
	}
	if isNew || page.IsDraft {
		latest, err := r.latestTag(ctx)
		if err != nil {
			return err
		}
		preRelease := fmt.Sprint("--prerelease=", isPreRelease(r.gitTag()))
		if _, err := r.gh(ctx, "edit", "--draft=false", preRelease, fmt.Sprint("--latest=", latest == r.gitTag())); err != nil {
			return err
		}
	}
	fmt.Fprintln(r.progress, "published the release", r.gitTag(), "of", r.github)
	return nil
}

// latestTag returns the highest version that is no pre-release, so that a fix for an older release does not become the latest.
func (r *release) latestTag(ctx context.Context) (string, error) {
	tags, err := output(ctx, r.top, nil, "git", "tag", "--sort=-version:refname")
	for tag := range strings.FieldsSeq(string(tags)) {
		if publishedVersion.MatchString(tag) && !isPreRelease(tag) {
			return tag, nil
		}
	}
	return "", err
}

func isPreRelease(tag string) bool { return strings.Contains(tag, "-") }
