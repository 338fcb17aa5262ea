// Command screenshots makes the pictures of the pages in the manual. It starts a cluster on this machine by 'atoll dev --demo',
// and takes the pictures with Chromium, which must be installed.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, os.Args[1:]); err != nil && !errors.Is(err, flag.ErrHelp) {
		fmt.Fprintln(os.Stderr, "screenshots:", err)
		os.Exit(1)
	}
}

// pictures are the pages that the manual and the README show.
var pictures = []picture{
	{file: "pages-home.webp", page: "", width: 1280, height: 760},
	{file: "pages-project.webp", page: "project?name=shop", width: 1280, height: 720},
	{file: "pages-repository.webp", page: "repository?name=shop/web", width: 1280, height: 780},
	{file: "pages-usage.webp", page: "usage", width: 1280, height: 900},
	{file: "pages-image.webp", page: "image?repository=shop/web&reference=2.4.1", width: 1280, height: 820, dark: true},
	{file: "pages-cluster.webp", page: "cluster", width: 1280, height: 760},
}

func run(ctx context.Context, args []string) (err error) {
	flags := flag.NewFlagSet("screenshots", flag.ContinueOnError)
	folder := flags.String("write", "docs", "folder for the pictures")
	address := flags.String("listen", "127.0.0.1:7500", "address for the cluster, which uses some ports above it, too")
	if err := flags.Parse(args); err != nil {
		return err
	}
	if flags.NArg() > 0 {
		return fmt.Errorf("unexpected argument %q", flags.Arg(0))
	}
	temporary, err := os.MkdirTemp("", "atoll-screenshots-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(temporary)) }()
	c, err := startCluster(ctx, temporary, *address)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.stop()) }()
	b, err := openBrowser(ctx, c)
	if err != nil {
		return err
	}
	defer b.stop()
	for _, picture := range pictures {
		content, err := b.take(picture)
		if err != nil {
			return fmt.Errorf("take %s: %w", picture.file, err)
		}
		if err := os.WriteFile(filepath.Join(*folder, picture.file), content, 0o644); err != nil {
			return err
		}
		fmt.Printf("%s: %d KiB\n", picture.file, len(content)>>10)
	}
	return nil
}
