package layout

import (
	"maps"
	"slices"

	"github.com/atollregistry/atoll/proto"
)

// Assemble returns the extents that can be read from some shard files, which are given by the id of their node. Where several nodes have
// the same shard, there is an extent for each of them. Those that have only shards on record for failed, which may be nil, are left out.
func Assemble(files map[string][]*proto.ShardFile, failed *proto.Extent) (extents []*proto.Extent) {
	var all []*assembly
	for _, node := range slices.Sorted(maps.Keys(files)) {
		for _, file := range files[node] {
			all = addFile(all, node, file)
		}
	}
	for _, a := range all {
		extents = append(extents, a.extents(failed)...)
	}
	return extents
}

// assembly has the files of one extent.
type assembly struct {
	id     [ExtentIDBytes]byte
	layout Layout
	// nodes are those that have a file, by shard number.
	nodes [][]string
}

// addFile ignores a file that no shard can have.
func addFile(all []*assembly, node string, file *proto.ShardFile) []*assembly {
	header, err := NewShardHeader(file.GetHeader())
	if err != nil {
		return all
	}
	l, err := header.Layout(file.GetExtentSize())
	if err != nil {
		return all
	}
	at := slices.IndexFunc(all, func(a *assembly) bool { return a.id == header.ID.Extent && a.layout == l })
	if at < 0 {
		at = len(all)
		all = append(all, &assembly{id: header.ID.Extent, layout: l, nodes: make([][]string, l.Shards())})
	}
	all[at].nodes[header.ID.Number] = append(all[at].nodes[header.ID.Number], node)
	return all
}

// extents returns first the extent with the files that failed does not name, wherever there is a choice.
func (a *assembly) extents(failed *proto.Extent) (extents []*proto.Extent) {
	hasFailed := func(number int, node string) bool {
		return slices.Equal(a.id[:], failed.GetId()) && number < len(failed.GetHolders()) && failed.GetHolders()[number] == node
	}
	choices, shards := 0, 0
	for number, nodes := range a.nodes {
		if at := slices.IndexFunc(nodes, func(node string) bool { return hasFailed(number, node) }); at >= 0 {
			nodes[at], nodes[len(nodes)-1] = nodes[len(nodes)-1], nodes[at]
		}
		choices = max(choices, len(nodes))
		shards += min(1, len(nodes))
	}
	if shards < a.layout.Data {
		return nil
	}
	for choice := range choices {
		extent := &proto.Extent{Id: a.id[:], Size: a.layout.Size, Layout: a.layout.Message(), Holders: make([]string, len(a.nodes))}
		isNew := false
		for number, nodes := range a.nodes {
			if len(nodes) > 0 {
				extent.Holders[number] = nodes[min(choice, len(nodes)-1)]
				isNew = isNew || !hasFailed(number, extent.Holders[number])
			}
		}
		if isNew {
			extents = append(extents, extent)
		}
	}
	return extents
}
