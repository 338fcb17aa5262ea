package unpack

import (
	"encoding/json"
	"io"
	"path"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/proto"
)

// nameRuntimePack gives the runtime of .NET the name and version that advisories have. A self-contained application has a prefix
// before the name, and the shared framework has its build after the version.
func nameRuntimePack(p *proto.ListedPackage) {
	p.Name = strings.TrimPrefix(p.GetName(), "runtimepack.")
	if strings.Contains(p.GetName(), ".App.Runtime.") {
		p.Version, _, _ = strings.Cut(p.GetVersion(), "-servicing.")
		p.Version, _, _ = strings.Cut(p.GetVersion(), "-rtm.")
	}
}

// addAssemblies notes the files that a deps.json accounts for, and drops its packages that ship none.
func (w *walker) addAssemblies(name string, content io.Reader) {
	var deps struct {
		Targets map[string]map[string]struct {
			Runtime, Native, Resources, RuntimeTargets map[string]struct{ Locale string }
		}
	}
	if json.NewDecoder(content).Decode(&deps) != nil {
		return // They stay unidentified.
	}
	folder := path.Dir(name)
	w.assemblies[strings.TrimSuffix(name, ".deps.json")] = true // the application's launcher
	if root, version, shared := strings.Cut(folder, "/shared/Microsoft.NETCore.App/"); shared {
		for _, part := range []string{folder + "/", root + "/dotnet", root + "/host/fxr/" + version + "/"} {
			w.assemblies[part] = true
		}
	}
	shipped := map[string]int{}
	for _, target := range deps.Targets {
		for id, library := range target {
			shipped[id] += len(library.Runtime) + len(library.Native) + len(library.Resources) + len(library.RuntimeTargets)
			for _, files := range []map[string]struct{ Locale string }{library.Runtime, library.Native, library.Resources} {
				for file, about := range files {
					w.assemblies[path.Join(folder, about.Locale, path.Base(file))] = true
				}
			}
			for file := range library.RuntimeTargets {
				w.assemblies[path.Join(folder, file)] = true
			}
		}
	}
	listed := w.files[name]
	listed.Packages = slices.DeleteFunc(listed.Packages, func(p *proto.ListedPackage) bool {
		files, known := shipped[p.GetName()+"/"+p.GetVersion()]
		return known && files == 0 && !strings.Contains(p.GetName(), ".App")
	})
}
