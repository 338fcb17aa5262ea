package main

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/atollregistry/atoll/jepsen/mutant"
)

// programs builds what a run needs.
type programs struct {
	// root is the top folder of the tree, dir that for programs.
	root, dir string
}

func newPrograms(ctx context.Context, o *options) (*programs, error) {
	out, err := exec.CommandContext(ctx, "go", "list", "-m", "-f", "{{.Dir}}").Output()
	if err != nil {
		return nil, fmt.Errorf("find the module: %w", err)
	}
	p := &programs{root: strings.TrimSpace(string(out)), dir: filepath.Join(o.out, "programs")}
	return p, os.MkdirAll(p.dir, 0o755)
}

// current builds the tree, or a mutant of it, with an adjustable clock and short intervals.
func (p *programs) current(ctx context.Context, name string) (string, error) {
	patches := append(mutant.Clock(), mutant.Tuning()...)
	file := "atoll"
	if name != "" {
		found, err := findMutants(name)
		if err != nil {
			return "", err
		}
		file += "-" + name
		patches = append(patches, found[0].Patches...)
	}
	path := filepath.Join(p.dir, file)
	return path, mutant.Build(ctx, p.root, path, patches)
}

// of builds the program of a commit.
func (p *programs) of(ctx context.Context, commit string) (path string, err error) {
	id, err := p.git(ctx, "rev-parse", "--verify", commit+"^{commit}")
	if err != nil {
		return "", fmt.Errorf("%w (get the full history with 'git fetch --unshallow', or use --previous=%s)", err, none)
	}
	tree, err := os.MkdirTemp("", "atoll-previous-")
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(tree)) }()
	if _, err := p.git(ctx, "worktree", "add", "--detach", "--force", tree, id); err != nil {
		return "", err
	}
	defer func() { _, _ = p.git(context.WithoutCancel(ctx), "worktree", "remove", "--force", tree) }()
	builder := filepath.Join(tree, "jepsen", "previous.go")
	if err := os.WriteFile(builder, []byte(buildPrevious), 0o600); err != nil {
		return "", err
	}
	path = filepath.Join(p.dir, "atoll-"+id[:12])
	cmd := exec.CommandContext(ctx, "go", "run", builder, path)
	cmd.Dir = tree
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("program of commit %s: %w: %s", id, err, out)
	}
	return path, nil
}

// buildPrevious is a program that builds the tree that contains it, with that tree's own patches for clock and intervals.
const buildPrevious = `package main

import (
	"context"
	"log"
	"os"

	"github.com/atollregistry/atoll/jepsen/mutant"
)

func main() {
	patches := append(mutant.Clock(), mutant.Tuning()...)
	if err := mutant.Build(context.Background(), ".", os.Args[1], patches); err != nil {
		log.Fatal(err)
	}
}
`

// hashFile returns the SHA-256 of a file.
func hashFile(path string) (string, error) {
	file, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer file.Close()
	sum := sha256.New()
	if _, err := io.Copy(sum, file); err != nil {
		return "", err
	}
	return hex.EncodeToString(sum.Sum(nil)), nil
}

func (p *programs) git(ctx context.Context, args ...string) (string, error) {
	out, err := exec.CommandContext(ctx, "git", append([]string{"-C", p.root}, args...)...).CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("git %s: %w: %s", strings.Join(args, " "), err, out)
	}
	return strings.TrimSpace(string(out)), nil
}
