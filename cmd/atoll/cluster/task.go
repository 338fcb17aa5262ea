package cluster

import (
	"context"
	"fmt"
	"io"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/input"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/tasks"
)

// NewTaskCommand returns the command 'atoll cluster task'.
func NewTaskCommand() *cobra.Command {
	return cli.WithData(cli.NewGroup("task", "Show and end background tasks",
		`A task is a long job that one node runs, such as 'atoll cluster verify --wait=false'. Any node can
show its progress. A task ends if its node stops. That node keeps the task's results
for a week.`,
		newTaskListCommand(), newTaskShowCommand(), newTaskEndCommand()))
}

func newTaskListCommand() *cobra.Command {
	return cli.WithJSON(&cobra.Command{
		Use:   "list",
		Short: "List tasks, the newest first",
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			columns := []string{"TASK", "WHAT", "STATE", "STARTED", "BY", "BYTES", "FAULTS"}
			return cli.PrintList(cmd, tasks.ListTasks, api.Page{}, columns, func(t tasks.Task) []string {
				return []string{t.ID, t.Kind, t.State, t.Started.Local().Format(time.DateTime), cli.Dash(t.By), input.FormatBytes(t.Bytes), strconv.FormatUint(t.Faults, 10)}
			})
		},
	})
}

// ShownTask is a task with what it has found.
type ShownTask struct {
	tasks.Task
	Found []tasks.VerifyFault `json:"found"`
}

func newTaskShowCommand() *cobra.Command {
	return cli.WithJSON(&cobra.Command{
		Use:     "show TASK",
		Short:   "Show a task's progress, and what it has found",
		Args:    cobra.ExactArgs(1),
		Example: "  atoll cluster task show 3f9a1c2e",
		RunE: func(cmd *cobra.Command, args []string) error {
			task, err := fetchTask(cmd.Context(), cli.Data(cmd), args[0])
			if err != nil {
				return err
			}
			found, err := fetchFaults(cmd.Context(), cli.Data(cmd), args[0], 0)
			if err != nil {
				return err
			}
			shown := ShownTask{*task, found}
			return cli.Print(cmd, shown, func(w io.Writer) error { return printTask(w, shown) })
		},
	})
}

func printTask(w io.Writer, t ShownTask) error {
	table := cli.NewTable(w)
	fmt.Fprintf(table, "task\t%s, by %s\n", t.Kind, cli.Dash(t.By))
	state := t.State + " since " + t.Started.Local().Format(time.DateTime)
	if t.Ended != nil {
		state = t.State + " at " + t.Ended.Local().Format(time.DateTime)
	}
	fmt.Fprintf(table, "state\t%s\n", state)
	if t.Error != "" {
		fmt.Fprintln(table, cli.Row("error", t.Error))
	}
	if t.Kind == tasks.TaskRetention {
		fmt.Fprintf(table, "so far\t%s\n", deletedBy(&t.Task))
		return table.Flush()
	}
	did, tell := "read\t", printFault
	if t.Kind == tasks.TaskImport {
		did, tell = "copied\t"+cli.Count(t.Tags, "tag")+", ", printFinding
	}
	if t.Kind == tasks.TaskRefill {
		did = "stored\t"
	}
	fmt.Fprintf(table, "%s%d blobs and %d manifests, %s\n", did, t.Blobs, t.Manifests, input.FormatBytes(t.Bytes))
	fmt.Fprintf(table, "faults\t%d\n", t.Faults)
	if err := table.Flush(); err != nil {
		return err
	}
	for _, fault := range t.Found {
		tell(w, &fault)
	}
	if more := int(t.Faults) - len(t.Found); more > 0 {
		fmt.Fprintf(w, "%d more are not listed\n", more)
	}
	return nil
}

func printFinding(w io.Writer, fault *tasks.VerifyFault) {
	fmt.Fprintln(w, cli.OneLine(fault.Kind+" "+repositoriesOf(fault)+": "+fault.Error))
}

func newTaskEndCommand() *cobra.Command {
	return &cobra.Command{
		Use:        "end TASK",
		SuggestFor: []string{"stop", "cancel", "kill"},
		Short:      "End a task",
		Args:       cobra.ExactArgs(1),
		Example:    "  atoll cluster task end 3f9a1c2e",
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := endTask(cmd.Context(), cli.Data(cmd), args[0]); err != nil {
				return err
			}
			_, err := fmt.Fprintf(cmd.OutOrStdout(), "ended task %s\n", args[0])
			return err
		},
	}
}

func fetchTask(ctx context.Context, data, id string) (*tasks.Task, error) {
	return cli.Do(ctx, data, tasks.GetTask, tasks.OfTask{ID: id})
}

func endTask(ctx context.Context, data, id string) error {
	_, err := cli.Do(ctx, data, tasks.EndTask, tasks.OfTask{ID: id})
	return err
}

// fetchFaults returns what a task has found and kept, but for the first ones. Its node bounds them.
func fetchFaults(ctx context.Context, data, id string, after int) (faults []tasks.VerifyFault, err error) {
	return cli.All(ctx, data, tasks.ListTaskFaults, tasks.ListTaskFaultsInput{ID: id, After: strconv.Itoa(after)})
}
