package contents

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/input"
	"github.com/atollregistry/atoll/gateway/api/contents"
)

// printImage prints an image as text.
func printImage(w io.Writer, name string, image *contents.Image) error {
	table := cli.NewTable(w)
	fact := cli.Facts(table)
	fact("image", name)
	fact("digest", image.Digest)
	if image.Withdrawn {
		fact("withdrawn", "by the registry that it came from: 'atoll image trace' says who has pulled it")
	}
	if image.Broken {
		fact("broken", "a layer is lost or a platform was deleted, so pulls fail: push the image again")
	}
	if image.Refusal != nil {
		fact(image.Refusal.Words(), image.Refusal.Reason)
	}
	fact("kind", image.Kind)
	fact("type", cmp.Or(image.ArtifactType, image.MediaType))
	fact("size", input.FormatBytes(image.Bytes))
	if image.Pushed != nil {
		what, who := "pushed", image.By
		if image.Restored {
			fact("pushed by", cli.Dash(person(image.By)))
			what, who = "restored", image.RestoredBy
		}
		fact(what, strings.TrimSuffix(date(image.Pushed)+" by "+person(who), " by "))
	}
	tags := strings.Join(image.Tags, ", ")
	if image.MoreTags {
		tags += " and more"
	}
	fact("tags", tags)
	if image.Immutable {
		fact("immutable", "yes: it can't be deleted")
	}
	fact("refers to", cmp.Or(image.Subject, image.AttachedTo))
	fact("part of", image.Index)
	printVerification(fact, image.Verification)
	if image.Artifact != nil {
		return printArtifact(w, table, image)
	}
	if len(image.Platforms) == 1 {
		return printPlatform(w, table, &image.Platforms[0])
	}
	texts(fact, "annotation", image.Annotations)
	if err := table.Flush(); err != nil {
		return err
	}
	fmt.Fprintln(table, "\nPLATFORM\tSIZE\tLAYERS\tDIGEST")
	for _, p := range image.Platforms {
		name, layers := cmp.Or(p.Name, p.ConfigType, p.MediaType), strconv.Itoa(len(p.Layers))
		switch {
		case p.Attests != "":
			name = "attestation of " + shortDigest(p.Attests)
		case p.Missing:
			layers = "not here"
		case p.Kind != "" && p.Kind != image.Kind:
			name += " (" + p.Kind + ")"
		}
		fmt.Fprintln(table, cli.Row(name, input.FormatBytes(p.Bytes), layers, p.Digest))
	}
	if image.Omitted > 0 {
		fmt.Fprintf(table, "and %d more\n", image.Omitted)
	}
	return table.Flush()
}

// texts adds labels or annotations by their names.
func texts(fact func(name, value string), kind string, values map[string]string) {
	for _, name := range slices.Sorted(maps.Keys(values)) {
		fact(kind, name+"="+clip(values[name]))
	}
}

// printPlatform goes on with how the image runs, and its layers.
func printPlatform(w io.Writer, table *tabwriter.Writer, p *contents.Platform) error {
	fact := cli.Facts(table)
	fact("platform", p.Name)
	fact("id", p.ConfigDigest)
	texts(fact, "annotation", p.Annotations)
	if c := p.Config; c != nil {
		fact("created", c.Created)
		fact("entrypoint", strings.Join(c.Entrypoint, " "))
		fact("command", strings.Join(c.Command, " "))
		fact("user", c.User)
		fact("directory", c.Directory)
		fact("ports", strings.Join(c.Ports, ", "))
		fact("volumes", strings.Join(c.Volumes, ", "))
		for _, variable := range c.Environment {
			fact("environment", clip(variable))
		}
		texts(fact, "label", c.Labels)
	}
	fact("problem", p.Problem)
	if err := table.Flush(); err != nil || len(p.Layers) == 0 {
		return err
	}
	layers := cli.NewTable(w)
	fmt.Fprintln(layers, "\nLAYER\tSIZE\tMADE BY")
	for _, layer := range p.Layers {
		fmt.Fprintln(layers, cli.Row(shortDigest(layer.Digest), input.FormatBytes(layer.Bytes), clip(cmp.Or(layer.Command, layer.MediaType))))
	}
	return layers.Flush()
}
