package advisories

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/internal/direct"
	"github.com/atollregistry/atoll/cmd/atoll/internal/imagename"
	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/gateway/advisories"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/tasks"
	"github.com/atollregistry/atoll/gateway/api/vulnerabilities"
	"github.com/atollregistry/atoll/gateway/oci/reference"
)

// watchPauses are those between two questions about the task.
var watchPauses = loop.Backoff{First: 20 * time.Millisecond, Max: 2 * time.Second}

func newLoadCommand() *cobra.Command {
	var asked vulnerabilities.Load
	cmd := &cobra.Command{
		Use: "load [FOLDER|URL|IMAGE]", Short: "Make a feed of advisories the active one",
		Long: `Make a feed of advisories the active one, on all nodes.

FOLDER has OSV's archives, as in Debian/all.zip, or is one archive. This command compiles them,
and pushes the feed to atoll/advisories. URL is the same on a server, from which a node fetches
them. IMAGE is a feed in this cluster that a mirror or an import has brought from another one.
Without any of them, the source is the setting advisories.source.

An ecosystem stays as it was if its archive fails, is older than the active one, or has lost
half of its records. The others are loaded, and the command then fails and names it.`,
		Example: `  atoll security advisories load https://storage.googleapis.com/osv-vulnerabilities
  atoll security advisories load ./osv --ecosystems Debian,Alpine,Go
  atoll security advisories load atoll/advisories:latest`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 {
				asked.Source = args[0]
			}
			status, err := load(cmd, asked)
			if err != nil {
				return err
			}
			return cli.Print(cmd, status, func(w io.Writer) error { return printLoaded(w, status) })
		},
	}
	cmd.Flags().StringSliceVar(&asked.Ecosystems, "ecosystems", nil, "take only these `NAMES`, of "+strings.Join(advisories.Ecosystems(), ", "))
	cmd.Flags().BoolVar(&asked.Force, "force", false, "fetch all archives, and also take ecosystems that are older, much smaller or gone")
	return cli.WithJSON(cmd)
}

func load(cmd *cobra.Command, asked vulnerabilities.Load) (*vulnerabilities.Status, error) {
	ctx, data := cmd.Context(), cli.Data(cmd)
	// Who may not load is told so before anything is compiled or pushed.
	if _, err := cli.Do(ctx, data, vulnerabilities.GetAdvisories, api.None{}); err != nil {
		return nil, err
	}
	var faults error
	switch _, err := os.Stat(asked.Source); {
	case err == nil:
		var digest string
		digest, faults, err = compile(ctx, data, asked.Source, asked.Ecosystems)
		if err != nil {
			return nil, err
		}
		asked.Source, asked.Ecosystems = advisories.Repository+"@"+digest, nil
	case filepath.IsAbs(asked.Source) || strings.HasPrefix(asked.Source, "."):
		return nil, fmt.Errorf("%w: give a folder with OSV's archives, a URL or an image", err)
	case !strings.Contains(asked.Source, "://"):
		if asked.Source, err = imagename.Pattern(cmd, asked.Source, reference.ToChange); err != nil {
			return nil, err
		}
	}
	task, err := cli.Do(ctx, data, vulnerabilities.LoadAdvisories, api.WithBody(asked))
	if err != nil {
		return nil, err
	}
	if err := watch(ctx, data, task); err != nil {
		return nil, errors.Join(faults, err)
	}
	if faults != nil {
		return nil, fmt.Errorf("%w\nthese ecosystems stay as they were, and all others are loaded", faults)
	}
	return cli.Do(ctx, data, vulnerabilities.GetAdvisories, api.None{})
}

// compile pushes the feed of the archives at a path, and returns its digest. faults names the ecosystems that it lacks.
func compile(ctx context.Context, data, folder string, names []string) (digest string, faults, err error) {
	ecosystems := make([]string, len(names))
	for i, name := range names {
		if ecosystems[i], err = advisories.ParseEcosystem(name); err != nil {
			return "", nil, err
		}
	}
	compiler, err := advisories.NewCompiler("", ecosystems, time.Now())
	if err != nil {
		return "", nil, err
	}
	defer func() { err = errors.Join(err, compiler.Close()) }()
	if err := compiler.AddPath(ctx, folder); err != nil {
		return "", nil, err
	}
	cluster, release, err := direct.Cluster(ctx, data)
	if err != nil {
		return "", nil, err
	}
	defer release()
	digest, err = compiler.Push(ctx, cluster)
	return digest, compiler.Faults(), err
}

// watch waits for the end of a task.
func watch(ctx context.Context, data string, task *tasks.Task) error {
	for id, pause := task.ID, time.Duration(0); task.State == tasks.TaskRunning; {
		pause = watchPauses.Next(pause)
		err := loop.Sleep(ctx, pause)
		if err == nil {
			task, err = cli.Do(ctx, data, tasks.GetTask, tasks.OfTask{ID: id})
		}
		if err != nil {
			return fmt.Errorf("%w\nthe load may go on: see 'atoll cluster task show %s'", err, id)
		}
	}
	switch task.State {
	case tasks.TaskDone:
		return nil
	case tasks.TaskCancelled:
		return errors.New("the load was cancelled: 'atoll security advisories status' shows which feed is active")
	}
	return errors.New(cli.OneLine(task.Error))
}

func printLoaded(w io.Writer, s *vulnerabilities.Status) error {
	if s.Feed == nil {
		return errors.New("the advisories were loaded, but somebody has unloaded them since")
	}
	_, err := fmt.Fprintf(w, "%s are active: %s\n", s.Feed, records(s))
	for _, problem := range s.Problems {
		fmt.Fprintln(w, "note:", cli.OneLine(problem))
	}
	return err
}
