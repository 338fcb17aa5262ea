package main

import (
	"path/filepath"
	"regexp"
)

// addChart adds deploy/helm as 'helm package' would.
func (r *release) addChart() error {
	source, err := r.chartFiles()
	if err != nil {
		return err
	}
	files := tree{}
	for name, content := range source {
		files["atoll/"+name] = content
	}
	r.made[r.chartName()] = r.compress(r.tar(files))
	return nil
}

func (r *release) chartName() string { return "atoll-" + r.version + ".tgz" }

// chartFiles returns deploy/helm, for the release's image.
func (r *release) chartFiles() (tree, error) {
	files, err := readTree(filepath.Join(r.top, "deploy", "helm"), ".")
	if err != nil {
		return nil, err
	}
	set := func(file, key, value string) {
		line := regexp.MustCompile(`(?m)^` + key + `:.*$`)
		files[file] = line.ReplaceAllLiteral(files[file], []byte(key+": "+value))
	}
	set("Chart.yaml", "version", r.version)
	set("Chart.yaml", "appVersion", r.tag())
	if r.registry != "" {
		set("values.yaml", "image:\n  repository", r.imageRepository())
	}
	return files, nil
}
