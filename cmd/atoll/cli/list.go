package cli

import (
	"encoding/json"
	"fmt"
	"io"
	"net/url"
	"strings"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/gateway/access/audit"
	"github.com/atollregistry/atoll/gateway/api"
)

// List is a list of the API, as a command prints it.
type List[T any] struct {
	// Path and Query are those of the list.
	Path  string
	Query url.Values
	// Columns are the headings for people, and Row has an entry's cells.
	Columns []string
	Row     func(T) []string
}

// PrintList prints all pages of a route's list, from the cluster that a command's flags name.
func PrintList[In, T any, Out api.Lister[T]](cmd *cobra.Command, op api.Op[In, Out], in In, columns []string, row func(T) []string) error {
	request := op.Request(in)
	return List[T]{request.Path, request.Query, columns, row}.Print(cmd, Data(cmd), WantsJSON(cmd))
}

// Print prints the list as a table, or as JSON. It holds one page at a time, and aligns each by itself.
func (l List[T]) Print(cmd *cobra.Command, data string, asJSON bool) error {
	w := cmd.OutOrStdout()
	if asJSON {
		list := jsonList{w: w}
		err := eachPage(cmd.Context(), data, l.Path, l.Query, func(items []T) error {
			for _, item := range items {
				if err := list.add(item); err != nil {
					return err
				}
			}
			return nil
		})
		if err != nil {
			return err
		}
		return list.end()
	}
	table := NewTable(w)
	fmt.Fprintln(table, strings.Join(l.Columns, "\t"))
	return eachPage(cmd.Context(), data, l.Path, l.Query, func(items []T) error {
		for _, item := range items {
			fmt.Fprintln(table, Row(l.Row(item)...))
		}
		return table.Flush()
	})
}

// Row joins the cells of a table's row. What others wrote can't break the table, or play tricks on the terminal.
func Row(cells ...string) string {
	row := make([]string, len(cells))
	for i, cell := range cells {
		row[i] = OneLine(cell)
	}
	return strings.Join(row, "\t")
}

// jsonList writes an array entry by entry, in the form that PrintJSON gives to the whole.
type jsonList struct {
	w     io.Writer
	begun bool
}

func (l *jsonList) add(item any) error {
	content, err := json.MarshalIndent(item, "  ", "  ")
	if err != nil {
		return err
	}
	before := ",\n  "
	if !l.begun {
		before, l.begun = "[\n  ", true
	}
	_, err = fmt.Fprintf(l.w, "%s%s", before, audit.VisibleJSON(content))
	return err
}

func (l *jsonList) end() error {
	rest := "\n]\n"
	if !l.begun {
		rest = "[]\n"
	}
	_, err := io.WriteString(l.w, rest)
	return err
}
